// Package schemas is the console's read-only pages of the schema registry: the subjects, a
// subject's versions, and what changed between two of them.
//
// Goroutines: a few for the rows of the list, ended before the page is sent.
package schemas

import (
	"cmp"
	"context"
	"embed"
	"errors"
	"fmt"
	"net/http"
	"slices"
	"strconv"
	"sync"
	"sync/atomic"

	"github.com/twmb/franz-go/pkg/sr"

	"strandline/admin/output"
	"strandline/admin/usage"
	"strandline/schema/format"
	"strandline/schema/serde"
	"strandline/server/console/page"
	"strandline/server/console/visit"
)

const subjectPath = "/console/subject"

// concurrentLookups is the number of parallel registry requests that fetch each listed subject's latest version.
const concurrentLookups = 4

//go:embed *.html
var files embed.FS

var views = page.NewViews(files, nil)

// Routes registers the pages.
func Routes(mux *http.ServeMux) {
	mux.HandleFunc("GET "+page.Schemas.Path, serveList)
	mux.HandleFunc("GET "+subjectPath, showSubject)
	mux.HandleFunc("GET /console/schema", redirectToSchemaID)
}

// subjectRow is a row of the subject list. Latest is nil if the lookup of the latest version failed or timed out.
type subjectRow struct {
	Name   string
	Latest *sr.SubjectSchema
}

func nameOf(r *subjectRow) string { return r.Name }

var subjectListing = page.TableSpec[*subjectRow]{
	Noun: "subject",
	Sort: "name",
	Text: nameOf,
	Columns: []page.Column[*subjectRow]{
		{Key: "name", Title: "Subject", Compare: page.CompareBy(nameOf)},
		{Title: "Type"},
		{Title: "Latest version", Number: true},
		{Title: "Schema id", Number: true, Wide: true},
	},
}

func serveList(w http.ResponseWriter, r *http.Request) {
	ctx, cancel := context.WithTimeout(r.Context(), visit.Timeout)
	defer cancel()
	registry, subjects, err := Subjects(ctx, r)
	var rows []*subjectRow
	for _, name := range subjects {
		rows = append(rows, &subjectRow{Name: name})
	}
	v := struct {
		Table   page.Table[*subjectRow]
		Err     error
		Off     bool
		Command string
	}{
		page.BuildTable(r, rows, subjectListing), err, errors.Is(err, ErrNoRegistry),
		visit.FromRequest(r).RegistryCommand("schema list"),
	}
	var next atomic.Int32
	var fetching sync.WaitGroup
	for range concurrentLookups {
		fetching.Go(func() {
			for i := int(next.Add(1)) - 1; i < len(v.Table.Rows); i = int(next.Add(1)) - 1 {
				if latest, err := registry.SchemaByVersion(ctx, v.Table.Rows[i].Name, serde.LatestVersion); err == nil {
					v.Table.Rows[i].Latest = &latest
				}
			}
		})
	}
	fetching.Wait()
	if v.Off {
		err = nil
	}
	views.Render(w, r, "list.html", page.View{
		Title:   "Schemas",
		Section: page.Schemas,
		Status:  page.HTTPStatusOf(err),
		Data:    v,
	})
}

// redirectToSchemaID redirects to a subject version with the given schema id, even a soft-deleted one.
func redirectToSchemaID(w http.ResponseWriter, r *http.Request) {
	link, err := subjectURLForSchemaID(r)
	if err != nil {
		page.RenderError(w, r, page.Schemas, err)
		return
	}
	http.Redirect(w, r, link, http.StatusSeeOther)
}

func subjectURLForSchemaID(r *http.Request) (string, error) {
	id, err := strconv.ParseUint(r.FormValue("id"), 10, 31)
	if err != nil {
		return "", usage.Errorf("id %s: want a schema id", output.SafeName(r.FormValue("id")))
	}
	registry, err := visit.Registry(r)
	if err != nil {
		return "", ExplainError(err)
	}
	for _, ctx := range []context.Context{r.Context(), sr.WithParams(r.Context(), sr.ShowDeleted)} {
		uses, err := registry.SchemaVersionsByID(ctx, int(id))
		if err != nil && !serde.NotFound(err) {
			return "", ExplainError(err)
		}
		var subjects []string
		for _, use := range uses {
			subjects = append(subjects, use.Subject)
		}
		if subjects, err = readableSubjects(r, subjects); err != nil {
			return "", err
		}
		if i := slices.IndexFunc(uses, func(use sr.SubjectVersion) bool {
			return slices.Contains(subjects, use.Subject)
		}); i >= 0 {
			return page.URL(subjectPath, "name", uses[i].Subject, "version", uses[i].Version), nil
		}
	}
	return "", &page.StatusError{
		Status: http.StatusNotFound,
		Err:    fmt.Errorf("no subject that you may read has schema id %d", id),
	}
}

// subjectView is the data of subject.html: one version, compared with another if there is one.
type subjectView struct {
	Name, Level, Command string
	Versions             []int // version numbers; a soft-deleted version is included only if it is Shown
	Shown                sr.SubjectSchema
	Deleted              bool // the shown version is soft-deleted
	Lines                []string

	Against *sr.SubjectSchema
	Diff    []diffLine
	// Backward lists why the schema Shown cannot read data written with Against. Forward lists the problems in the other
	// direction.
	Backward, Forward []format.Problem
	CompareErr        error
}

func showSubject(w http.ResponseWriter, r *http.Request) {
	ctx, cancel := context.WithTimeout(r.Context(), 2*visit.Timeout)
	defer cancel()
	s := &subjectView{Name: r.FormValue("name")}
	version, bad := strconv.ParseUint(cmp.Or(r.FormValue("version"), "0"), 10, 31)
	against, alsoBad := strconv.ParseUint(cmp.Or(r.FormValue("against"), "0"), 10, 31)
	if s.Name == "" || bad != nil || alsoBad != nil {
		page.RenderError(w, r, page.Schemas, usage.Errorf("the link needs a subject, and its versions must be numbers"))
		return
	}
	registry, err := RegistryFor(r, s.Name)
	if err == nil {
		err = ExplainError(s.load(ctx, registry, int(version), int(against)))
	}
	if err != nil {
		page.RenderError(w, r, page.Schemas, err)
		return
	}
	s.Command = visit.FromRequest(r).
		RegistryCommand("schema get " + output.ShellQuote(fmt.Sprint(s.Name, ":", s.Shown.Version)))
	views.Render(w, r, "subject.html", page.View{Title: output.SafeName(s.Name), Section: page.Schemas, Data: s})
}

// load reads a version (0: the latest) and compares it with version against (0: the previous one).
func (s *subjectView) load(ctx context.Context, registry *sr.Client, version, against int) (err error) {
	if s.Versions, err = registry.SubjectVersions(ctx, s.Name); err != nil && (version == 0 || !serde.NotFound(err)) {
		return err
	}
	withDeleted := sr.WithParams(ctx, sr.ShowDeleted)
	slices.Sort(s.Versions)
	if version == 0 && len(s.Versions) > 0 {
		version = slices.Max(s.Versions)
	}
	if s.Shown, err = registry.SchemaByVersion(withDeleted, s.Name, version); err != nil {
		return err
	}
	at, live := slices.BinarySearch(s.Versions, version)
	if s.Deleted = !live; s.Deleted {
		s.Versions = slices.Insert(s.Versions, at, version)
	}
	if level := registry.Compatibility(sr.WithParams(ctx, sr.DefaultToGlobal), s.Name)[0]; level.Err == nil {
		s.Level = level.Level.String()
	}
	s.Lines = linesOf(s.Shown.Schema.Schema)
	if against == 0 && at > 0 {
		against = s.Versions[at-1]
	}
	if against == 0 || against == version {
		return nil
	}
	other, err := registry.SchemaByVersion(withDeleted, s.Name, against)
	if err != nil {
		return err
	}
	s.Against, s.Diff = &other,
		diff(append(referenceLines(other), linesOf(other.Schema.Schema)...), append(referenceLines(s.Shown), s.Lines...))
	codec := serde.New(registry)
	shown, err := codec.Schema(ctx, s.Shown.ID)
	before, otherErr := codec.Schema(ctx, other.ID)
	if s.CompareErr = ExplainError(cmp.Or(err, otherErr)); s.CompareErr == nil {
		s.Backward, s.Forward = format.Incompatibilities(shown, before), format.Incompatibilities(before, shown)
	}
	return nil
}

// referenceLines renders a schema's references as text lines, so that a diff shows changes to them.
func referenceLines(s sr.SubjectSchema) (lines []string) {
	for _, ref := range s.References {
		lines = append(lines, fmt.Sprintf("// reference %s: subject %s, version %d", ref.Name, ref.Subject, ref.Version))
	}
	return lines
}
