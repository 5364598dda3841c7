package seams

import (
	"iter"
	"os"
	"regexp"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	ids "strandline/internal/cluster"
	"strandline/tiering/manifest"
	"strandline/tiering/objstore"
	"strandline/tiering/objstore/mem"
	"strandline/tiering/verify"
)

// fate is what follows the loss of an object.
type fate int

const (
	unneeded  fate = iota // a recovery does without it
	rewritten             // a flush writes it again if a recovery needs it
	named                 // `tier verify` fails until a replica has repaired it, or it is put back
)

// keyKind is a row in the tables of keys of tiering/manifest/FORMAT.md and tiering/backup/FORMAT.md.
type keyKind struct {
	documented string // a part of that row
	pattern    string
	fate       fate
}

// keyKinds decides the fate of every kind of key. A new kind fails the tests until it has a row here.
var keyKinds = []keyKind{
	{"owner/<generation", `^owner/\d{20}$`, rewritten},
	{"owner/broker-", `^owner/broker-\d+/\d{20}$`, unneeded},
	{"owner/proof-", `^owner/proof-`, unneeded},
	{"bundles/", `^bundles/`, unneeded},
	{"journal/", `^journal/[^/]+/\d{20}-\d{10}/\d{13}-\d+-\d+\.v1$`, unneeded}, // after a flush
	{".seg", `/\d{20}-[^/]+\.seg$`, named},
	{"/manifest-", `/manifest-\d+-\d+$`, rewritten},
	{"/run-", `/run-\d{20}-[^/]+$`, rewritten},
	{"cluster-<epoch>", `/backup/\d+/cluster-\d+-\d+$`, rewritten},
	{"offsets-<partition>", `/backup/\d+/offsets-\d+-\d+-\d+$`, rewritten},
}

func TestEveryDocumentedKindOfKeyHasAFate(t *testing.T) {
	rows := 0
	for _, file := range []string{"../../tiering/manifest/FORMAT.md", "../../tiering/backup/FORMAT.md"} {
		text, err := os.ReadFile(file)
		require.NoError(t, err)
		_, table, _ := strings.Cut(string(text), "| key | object |\n|---|---|\n")
		table, _, _ = strings.Cut(table, "\n\n")
		for row := range strings.Lines(table) {
			decided := slices.ContainsFunc(keyKinds, func(k keyKind) bool { return strings.Contains(row, k.documented) })
			require.True(t, decided, "add to keyKinds what follows the loss of: %s", row)
			rows++
		}
	}
	require.Len(t, keyKinds, rows)
}

// If `tier flush` and then `tier verify` succeed, a recovery brings everything back, whatever the store had lost.
func TestALossIsNamedOrTheRecoveryIsWhole(t *testing.T) {
	runSeeds(t, []uint64{1, 2, 3}, 60, (*world).outliveLostObjects)
}

func (w *world) outliveLostObjects() {
	shape := w.shape(pick(w, int32(1), 1, 3), mem.New())
	w.subject = start(w.t, "the first cluster", shape)
	shape.Store = mem.New()
	w.twin = start(w.t, "the twin", shape)
	w.work(2)
	w.both((*cluster).flush)
	d := &damaged{cluster: w.subject, objects: w.subject.shape.Store}
	d.splitManifestsIntoRuns()
	require.Empty(w.t, d.bad())

	all := d.stored("")
	var lost []objstore.Info
	switch w.seed % 3 {
	case 0: // one object at a time, of each kind
		for _, kind := range keyKinds {
			if ofKind := d.stored(kind.pattern); len(ofKind) > 0 {
				d.outlive(pick(w, ofKind...))
			}
		}
	case 1:
		lost = slices.DeleteFunc(all, func(objstore.Info) bool { return w.chance(2) })
	case 2: // as under a lifecycle rule
		limit := pick(w, d.stored("/manifest-")...).Modified
		lost = slices.DeleteFunc(all, func(o objstore.Info) bool { return o.Modified.After(limit) })
	}
	d.outlive(lost...)
	w.lose()
	w.recoverRemainingState()
}

// outlive deletes objects, and returns once a flush and a verification have succeeded. It puts back only the objects
// that `tier verify` names after a flush, which must hold records.
func (d *damaged) outlive(lost ...objstore.Info) {
	copies := map[string][]byte{}
	for _, o := range lost {
		kind := slices.IndexFunc(keyKinds, func(k keyKind) bool { return regexp.MustCompile(k.pattern).MatchString(o.Key) })
		if data, err := objstore.ReadAll(ctx, d.objects, o.Key, o.Bytes); err == nil && keyKinds[kind].fate == named {
			copies[o.Key] = data
		}
		require.NoError(d.t, d.objects.Delete(ctx, o.Key))
	}
	d.uncovered()
	for _, f := range d.bad() {
		require.Equal(d.t, verify.Missing, f.Problem)
		require.NotNil(d.t, copies[f.Key], "a flush has not replaced %+v", f)
		_, err := d.objects.Put(ctx, f.Key, objstore.NewBytesBody(copies[f.Key]), objstore.PutOptions{})
		require.NoError(d.t, err)
	}
	require.Empty(d.t, d.bad())
	require.Empty(d.t, d.uncovered())
}

// stored returns the objects whose keys match a pattern. It fails for any object of an unknown kind.
func (d *damaged) stored(pattern string) (found []objstore.Info) {
	var patterns []string
	for _, kind := range keyKinds {
		patterns = append(patterns, kind.pattern)
	}
	known, wanted := regexp.MustCompile(strings.Join(patterns, "|")), regexp.MustCompile(pattern)
	for info, err := range d.objects.List(ctx, "", "") {
		require.NoError(d.t, err)
		require.True(d.t, known.MatchString(info.Key), "add to keyKinds what follows the loss of %s", info.Key)
		if wanted.MatchString(info.Key) {
			found = append(found, info)
		}
	}
	return found
}

// splitManifestsIntoRuns gives the manifests runs, for which a broker would need thousands of segments. The leaders
// take them over at a restart.
func (d *damaged) splitManifestsIntoRuns() {
	meta := d.sim.Metadata(1)
	for tp := range meta.Catalog().Partitions() {
		sum, _ := meta.Catalog().Summary(tp)
		if _, exists := meta.Image().TopicByID(tp.Topic); !exists || sum.LiveCount < 2 {
			continue
		}
		w := manifest.Writer{Store: d.objects, Layout: manifest.Layout{Location: sum.Location}, RunSegments: 1}
		latest, err := w.Latest(ctx, tp)
		require.NoError(d.t, err)
		next := *latest
		next.Sequence++
		_, err = w.Write(ctx, nil, next, func(ids.Offset) iter.Seq2[manifest.Segment, error] {
			return w.LiveSegments(ctx, latest)
		})
		require.NoError(d.t, err)
	}
	d.restart()
	d.flush()
	d.pass(5 * time.Second) // superseded manifests go
}
