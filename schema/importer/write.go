package importer

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"net/http"
	"reflect"
	"slices"

	"github.com/twmb/franz-go/pkg/sr"

	"strandline/internal/textfile"
	"strandline/schema/serde"
)

// codeReferenced is a registry's error code for the deletion of a version to which another refers.
const codeReferenced = 42206

func hasHTTPStatus(err error, statuses ...int) bool {
	answer, ok := errors.AsType[*sr.ResponseError](err)
	return ok && slices.Contains(statuses, answer.StatusCode)
}

// isChangeRejected reports whether the registry rejected only this one request, so that the import can continue.
func isChangeRejected(err error) bool {
	return hasHTTPStatus(err, http.StatusConflict, http.StatusUnprocessableEntity, http.StatusRequestEntityTooLarge) ||
		serde.NotFound(err)
}

// Writer writes Contents to a registry that is in IMPORT mode. It skips what it has written before.
type Writer struct {
	Target   *sr.Client
	Notef    func(format string, args ...any) // gets each refusal and warning
	Progress func()                           // is called after each version that is copied or compared
	// Renumber gives a version a higher number if the target has another id under its number. Without Renumber,
	// the target refuses such a version.
	Renumber bool

	result   Result
	versions map[versionKey]placedVersion
	settings map[string]settings
}

// versionKey identifies a version of the source.
type versionKey struct {
	subject    string
	number, id int
}

func (v sourceVersion) key() versionKey { return versionKey{v.Subject, v.Version, v.ID} }

// placedVersion says what the target has made of a version of the source.
type placedVersion struct {
	key     versionKey
	number  int
	deleted bool
}

// Result counts the versions of one Write.
type Result struct {
	Imported, Present int
	Refused           []string // a sentence for each change that the target refused
}

// Write copies versions and settings. It continues after a refusal, and stops at any other error.
func (w *Writer) Write(ctx context.Context, from Contents) (Result, error) {
	w.result = Result{}
	if w.versions == nil {
		w.versions, w.settings = map[versionKey]placedVersion{}, map[string]settings{}
	}
	err := w.writeVersions(ctx, from)
	if err == nil {
		err = w.writeSettings(ctx, from)
	}
	return w.result, err
}

func (w *Writer) refuse(what string, why any) {
	text := fmt.Sprintf("%.2000s: %.2000v", what, why)
	w.result.Refused = append(w.result.Refused, text)
	w.Notef("%s", text)
}

// reportIfRejected reports the registry's rejection of one change, and returns any other error.
func (w *Writer) reportIfRejected(err error, what string, args ...any) error {
	if !isChangeRejected(err) {
		return err
	}
	w.refuse(fmt.Sprintf(what, args...), serde.Explain(err))
	return nil
}

func (w *Writer) writeVersions(ctx context.Context, from Contents) error {
	latest := map[string]int{} // the source's highest number, by subject
	for _, v := range from.versions {
		latest[v.Subject] = max(latest[v.Subject], v.Version)
	}
	previous := map[string]int{} // the target's number of the last version that was handled, by subject
	var doomed []placedVersion
	// A rejected version may exist in the target with a different schema, so versions that reference it are not copied.
	missing := map[sr.SubjectVersion]bool{}
	for _, v := range from.versions {
		if done := w.versions[v.key()]; done.number > previous[v.Subject] && done.deleted == v.deleted {
			previous[v.Subject] = done.number
			w.result.Present++
			continue
		}
		what := fmt.Sprintf("version %d of %s, with id %d, is not imported",
			v.Version, textfile.QuoteUnprintable(v.Subject), v.ID)
		key := sr.SubjectVersion{Subject: v.Subject, Version: v.Version}
		references, complete, err := w.referencesFor(ctx, v)
		if err != nil {
			return err
		}
		if !complete || slices.ContainsFunc(v.References, func(r sr.SchemaReference) bool {
			return missing[sr.SubjectVersion{Subject: r.Subject, Version: r.Version}]
		}) {
			missing[key] = true
			w.refuse(what, "it refers to a version that is not imported")
			continue
		}
		number, err := w.numberFor(ctx, v, previous[v.Subject], latest[v.Subject])
		if err != nil {
			return err
		}
		v.References = references
		err = w.copy(ctx, v, number)
		missing[key] = err != nil
		if err == nil {
			previous[v.Subject] = number
			w.versions[v.key()] = placedVersion{key: v.key(), number: number}
			if v.deleted {
				doomed = append(doomed, w.versions[v.key()])
			}
		}
		if err := w.reportIfRejected(err, "%s", what); err != nil {
			return err
		}
		w.Progress()
	}
	return w.softDelete(ctx, doomed)
}

// softDelete deletes the versions from the last to the first, so that referrers go before what they refer to.
func (w *Writer) softDelete(ctx context.Context, doomed []placedVersion) error {
	for _, v := range slices.Backward(doomed) {
		err := w.Target.DeleteSchema(ctx, v.key.subject, v.number, sr.SoftDelete)
		// Not found means already deleted. A version also stays for a referrer that the source has deleted permanently.
		answer, refused := errors.AsType[*sr.ResponseError](err)
		if err == nil || serde.NotFound(err) || (refused && answer.ErrorCode == codeReferenced) {
			v.deleted = true
			w.versions[v.key] = v
			continue
		}
		err = w.reportIfRejected(err, "version %d of %s is not deleted",
			v.key.number, textfile.QuoteUnprintable(v.key.subject))
		if err != nil {
			return err
		}
	}
	return nil
}

func (w *Writer) writeSettings(ctx context.Context, from Contents) error {
	for subject, own := range from.settings {
		if reflect.DeepEqual(w.settings[subject], own) {
			continue
		}
		body := struct {
			Level     string `json:"compatibility,omitempty"`
			Normalize *bool  `json:"normalize,omitempty"`
		}(own)
		err := w.Target.Do(ctx, http.MethodPut, configPath(subject), body, nil)
		if err == nil {
			w.settings[subject] = own
		}
		if err := w.reportIfRejected(err, "the config of %s is not imported", cmp.Or(subject, "the registry")); err != nil {
			return err
		}
	}
	return nil
}

// copy registers a version under a number, unless the target has it. A soft-deleted version in the target does not
// stand for a live one, because the source has then registered it again.
func (w *Writer) copy(ctx context.Context, v sourceVersion, number int) error {
	// Drop schema metadata, which does not affect decoding. Send a schema with a rule set unchanged: rules can change the
	// meaning of records, so a registry that does not support them must reject it.
	dropped := v.SchemaMetadata != nil && v.SchemaRuleSet == nil
	if dropped {
		v.SchemaMetadata = nil
	}
	lookup := ctx
	if v.deleted {
		lookup = sr.WithParams(ctx, sr.ShowDeleted)
	}
	found, err := w.Target.LookupSchema(lookup, v.Subject, v.Schema)
	if err == nil && found.ID == v.ID && found.Version == number {
		w.result.Present++
		return nil
	}
	if err != nil && !isChangeRejected(err) {
		return err
	}
	if _, err := w.Target.RegisterSchema(ctx, v.Subject, v.Schema, v.ID, number); err != nil {
		return err
	}
	if dropped {
		w.Notef("warning: version %d of %s is imported without its metadata",
			v.Version, textfile.QuoteUnprintable(v.Subject))
	}
	w.result.Imported++
	return nil
}
