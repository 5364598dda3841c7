package importer

import (
	"context"
	"encoding/json"
	"fmt"
	"maps"
	"math"
	"net/http"
	"net/url"
	"slices"
	"sync/atomic"

	"github.com/twmb/franz-go/pkg/sr"
	"golang.org/x/sync/errgroup"

	"strandline/schema/format"
	"strandline/schema/serde"
)

const (
	parallelReads = 16
	// entryBytes is what a subject or a version counts towards MaxBytes, besides its text.
	entryBytes = 1 << 10
	// rereadsPerRead is about how many of the known versions each Read confirms, besides the latest of each subject.
	rereadsPerRead = 500
)

type sourceVersion struct {
	sr.SubjectSchema
	referenceIDs []int // the id of each of References; 0 if the source does not tell it
	deleted      bool
	bytes        int
}

// settings is the global or per-subject configuration that a schema registry returns from /config.
type settings struct {
	Level     string `json:"compatibilityLevel"`
	Normalize *bool  `json:"normalize"`
}

// Contents is all that an import copies.
type Contents struct {
	versions []sourceVersion     // sorted so that referenced versions and a subject's earlier ones come first
	settings map[string]settings // by subject; "" holds the global settings
}

// LastID returns the highest schema id, or 0 if there is no schema.
func (c Contents) LastID() (last int) {
	for _, v := range c.versions {
		last = max(last, v.ID)
	}
	return last
}

func configPath(subject string) string {
	if subject == "" {
		return "/config"
	}
	return "/config/" + url.PathEscape(subject)
}

// VersionNumbers returns a subject's version numbers in order, and those that are not soft-deleted.
func VersionNumbers(
	ctx context.Context, registry *sr.Client, subject string, includeDeleted bool,
) (all, live []int, err error) {
	live, err = registry.SubjectVersions(ctx, subject)
	all = live
	if includeDeleted && (err == nil || serde.NotFound(err)) {
		all, err = registry.SubjectVersions(sr.WithParams(ctx, sr.ShowDeleted), subject)
	}
	return slices.Sorted(slices.Values(all)), live, err
}

// Reader reads one registry, possibly many times. It remembers the versions that it has read, also
// after a failure. The zero value is ready for use.
type Reader struct {
	MaxBytes int64 // bounds the size of the contents; 0: no limit
	// Progress, if set, is called for each subject and version that has been read, from several goroutines.
	Progress func()

	known map[string]map[int]sourceVersion // by subject and version number
	bytes atomic.Int64                     // the size of the versions in the current Read
	// reads counts the calls of Read. Each known version is read again by one in every turns of them.
	reads, turns int
}

// Read returns all versions and settings of the registry.
func (r *Reader) Read(ctx context.Context, source *sr.Client) (Contents, error) {
	c := Contents{settings: map[string]settings{}}
	subjects, err := source.Subjects(sr.WithParams(ctx, sr.ShowDeleted))
	if err != nil {
		return c, err
	}
	r.bytes.Store(0)
	if err := r.charge(len(subjects) * entryBytes); err != nil {
		return c, err
	}
	subjects = slices.Compact(slices.Sorted(slices.Values(append(subjects, ""))))
	known, count := map[string]map[int]sourceVersion{}, 0
	for _, subject := range subjects {
		if known[subject] = r.known[subject]; known[subject] == nil {
			known[subject] = map[int]sourceVersion{}
		}
		count += len(known[subject])
	}
	r.known = known
	r.reads++
	r.turns = 1 + count/rereadsPerRead
	configs := make([]settings, len(subjects))
	group, ctx := errgroup.WithContext(ctx)
	group.SetLimit(parallelReads)
	for i, subject := range subjects {
		group.Go(func() error {
			if err := source.Do(ctx, http.MethodGet, configPath(subject), nil, &configs[i]); err != nil &&
				!serde.NotFound(err) {
				return err
			}
			r.advance()
			if err := r.charge(len(configs[i].Level)); err != nil || subject == "" {
				return err
			}
			return r.readVersions(ctx, source, subject)
		})
	}
	if err := group.Wait(); err != nil {
		return c, err
	}
	for i, subject := range subjects {
		if configs[i] != (settings{}) {
			c.settings[subject] = configs[i]
		}
		for _, number := range slices.Sorted(maps.Keys(known[subject])) {
			c.versions = append(c.versions, known[subject][number])
		}
	}
	c.versions = sortReferencesFirst(c.versions)
	return c, nil
}

// readVersions brings a subject's known versions up to date. Version numbers are used again after a
// permanent deletion, so it reads from the latest version down to one that it knows with the same id.
// A schema may get its old id and number back while earlier versions differ, so those are read again in turns.
//
// What the source deletes during the read is left out. Otherwise a registry in which subjects come and go would
// never be copied.
func (r *Reader) readVersions(ctx context.Context, source *sr.Client, subject string) error {
	all, live, err := VersionNumbers(ctx, source, subject, true)
	if err != nil && !serde.NotFound(err) {
		return err
	}
	slices.Sort(live)
	known, confirmed := r.known[subject], false
	maps.DeleteFunc(known, func(number int, _ sourceVersion) bool {
		_, listed := slices.BinarySearch(all, number)
		return !listed
	})
	for _, number := range slices.Backward(all) {
		v, have := known[number]
		if hasTurn := (v.ID+r.reads)%r.turns == 0; !have || !confirmed || hasTurn {
			found, err := r.readVersion(ctx, source, subject, number)
			if serde.NotFound(err) {
				delete(known, number)
				continue
			}
			if err != nil {
				return err
			}
			if have && v.ID != found.ID {
				maps.DeleteFunc(known, func(older int, _ sourceVersion) bool { return older < number })
			}
			v, confirmed = found, confirmed || have
		}
		if err := r.charge(entryBytes + v.bytes); err != nil {
			return err
		}
		_, isLive := slices.BinarySearch(live, number)
		v.deleted = !isLive
		known[number] = v
	}
	return nil
}

// readVersion reads one version. For a new one, it also asks what its references mean at this moment, because the
// known versions of their subjects may be older.
func (r *Reader) readVersion(
	ctx context.Context, source *sr.Client, subject string, number int,
) (v sourceVersion, err error) {
	ctx = sr.WithParams(ctx, sr.ShowDeleted)
	if v.SubjectSchema, err = source.SchemaByVersion(ctx, subject, number); err != nil {
		return v, err
	}
	if number < 1 || v.Version != number || v.ID < 1 || max(number, v.ID) > math.MaxInt32 {
		return v, fmt.Errorf("the registry gives no valid id for version %d of %.200q", number, subject)
	}
	r.advance()
	encoded, _ := json.Marshal(v.SubjectSchema) // it was decoded from JSON
	v.bytes = len(encoded)
	if old := r.known[subject][number]; old.ID == v.ID && slices.Equal(old.References, v.References) {
		v.referenceIDs = old.referenceIDs
		return v, nil
	}
	v.referenceIDs = make([]int, len(v.References))
	for i, ref := range v.References[:min(len(v.References), format.MaxImports)] { // the target refuses more
		referenced, err := source.SchemaByVersion(ctx, ref.Subject, ref.Version)
		if err != nil && !isChangeRejected(err) && !hasHTTPStatus(err, http.StatusForbidden) {
			return v, err
		}
		v.referenceIDs[i] = referenced.ID
	}
	return v, nil
}

func (r *Reader) advance() {
	if r.Progress != nil {
		r.Progress()
	}
}

func (r *Reader) charge(bytes int) error {
	if r.bytes.Add(int64(bytes)) > r.MaxBytes && r.MaxBytes > 0 {
		return fmt.Errorf("the registry has more than %d MiB of schemas; copy them with `strandline schema import`",
			r.MaxBytes>>20)
	}
	return nil
}

// sortReferencesFirst takes versions in the order of subject and number. Each subject's versions keep that order.
func sortReferencesFirst(versions []sourceVersion) (ordered []sourceVersion) {
	waiting := map[sr.SubjectVersion]int{} // the index in versions
	for i, v := range versions {
		waiting[sr.SubjectVersion{Subject: v.Subject, Version: v.Version}] = i
	}
	var visit func(subject string, number int)
	visit = func(subject string, number int) {
		key := sr.SubjectVersion{Subject: subject, Version: number}
		if i, ok := waiting[key]; ok {
			delete(waiting, key)
			v := versions[i]
			if i > 0 && versions[i-1].Subject == subject {
				visit(subject, versions[i-1].Version)
			}
			for _, r := range v.References {
				visit(r.Subject, r.Version)
			}
			ordered = append(ordered, v)
		}
	}
	for _, v := range versions {
		visit(v.Subject, v.Version)
	}
	return ordered
}
