package importer

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"io"
	"maps"
	"net/http"
	"strings"
	"time"

	"github.com/twmb/franz-go/pkg/sr"

	"strandline/broker/security/audit"
	"strandline/broker/security/authorizer"
	"strandline/broker/security/clientauth"
	"strandline/schema/registryclient"
	"strandline/schema/rest"
	"strandline/schema/serde"
)

const (
	checkTimeout   = 5 * time.Second
	maxSchemaBytes = 256 << 20
	// skippedIDs is how many ids the source may have given out above the highest imported one.
	skippedIDs = 1000
	// sessionExpiry is how long an unused session is kept.
	sessionExpiry = 10 * time.Minute
)

var mirrorClient = registryclient.Options{
	UserAgent:        "strandline-mirror",
	Timeout:          10 * time.Second,
	MaxResponseBytes: 4 << 20,
}

// Mirror copies the schemas of mirrors' sources into this cluster's registry. It is safe for concurrent use.
// Its errors quote no body of a source's HTTP response.
type Mirror struct {
	target  *rest.API
	skipIDs func(ctx context.Context, count int) error

	busy     chan struct{}       // a lock that Copy holds
	sessions map[string]*session // by the source's URL
}

// session saves work from one round to the next. Losing it is harmless.
type session struct {
	properties map[string]string
	source     *sr.Client
	reader     Reader
	writer     Writer
	usedAt     time.Time
}

// NewMirror returns a Mirror that writes to target.
func NewMirror(target *rest.API, skipIDs func(ctx context.Context, count int) error) *Mirror {
	return &Mirror{target: target, skipIDs: skipIDs, busy: make(chan struct{}, 1), sessions: map[string]*session{}}
}

// Check verifies that the registry at url answers and accepts the login.
func (m *Mirror) Check(ctx context.Context, url string, properties map[string]string) error {
	options := mirrorClient
	options.Timeout = checkTimeout
	source, err := openSource(options, url, properties)
	if err != nil {
		return err
	}
	if _, err := source.Subjects(ctx); err != nil {
		return explainSourceError(err)
	}
	return nil
}

// Copy runs one round, and returns a sentence for each change that this registry refused.
// With verify, it trusts nothing that earlier rounds have read or written.
// It calls progress for each subject and version that it reads or writes, from several goroutines.
// A round ends without a deadline too: each request has a timeout, and the source's size a limit.
func (m *Mirror) Copy(
	ctx context.Context, url string, properties map[string]string, verify bool, progress func(),
) (refused []string, _ error) {
	select {
	case m.busy <- struct{}{}:
		defer func() { <-m.busy }()
	case <-ctx.Done():
		return nil, errors.New("an earlier copy of schemas is still running")
	}
	s, err := m.session(url, properties)
	if err != nil {
		return nil, err
	}
	defer func() { s.usedAt = time.Now() }() // a round can outlast sessionExpiry
	s.reader.Progress, s.writer.Progress = progress, progress
	if verify {
		s.reader.known, s.writer.versions = nil, nil
	}
	contents, err := s.reader.Read(ctx, s.source)
	if err != nil {
		return nil, explainSourceError(err)
	}
	result, err := s.writer.Write(ctx, contents)
	if err != nil {
		err = fmt.Errorf("writing to the registry here: %w", serde.Explain(err))
	}
	return result.Refused, err
}

// SkipIDs must be called before a mirror of schemas ends. Copied records may use ids whose schemas
// have not arrived, or were deleted permanently, and new schemas must not get those.
func (m *Mirror) SkipIDs(ctx context.Context) error { return m.skipIDs(ctx, skippedIDs) }

func (m *Mirror) session(url string, properties map[string]string) (_ *session, err error) {
	maps.DeleteFunc(m.sessions, func(_ string, s *session) bool { return time.Since(s.usedAt) > sessionExpiry })
	s := m.sessions[url]
	if s == nil || !maps.Equal(s.properties, properties) {
		s = &session{
			properties: properties,
			reader:     Reader{MaxBytes: maxSchemaBytes},
			writer:     Writer{Notef: func(string, ...any) {}, Renumber: true},
		}
		if s.source, err = openSource(mirrorClient, url, properties); err != nil {
			return nil, err
		}
		s.writer.Target, err = mirrorClient.WithTransport(localTransport{m.target},
			sr.URLs("http://cluster"))
		if err != nil {
			return nil, err
		}
	}
	m.sessions[url] = s
	return s, nil
}

func openSource(options registryclient.Options, url string, properties map[string]string) (*sr.Client, error) {
	if strings.ContainsAny(url, "@?#") { // the status shows the URL
		return nil, errors.New(
			"--schemas: the URL may have no login and no query; put basic.auth.user.info=USER:PASSWORD in --source-config")
	}
	if err := clientauth.CheckInline(properties); err != nil {
		return nil, err
	}
	return options.New(url, properties)
}

func explainSourceError(err error) error {
	answer, answered := errors.AsType[*sr.ResponseError](err)
	switch {
	case !answered:
		return fmt.Errorf("reading the source's schema registry: %.1000v", serde.Explain(err).Error())
	case answer.StatusCode == http.StatusUnauthorized, answer.StatusCode == http.StatusForbidden:
		return fmt.Errorf(
			"the source's schema registry refuses the login (HTTP %d); check basic.auth.user.info or bearer.auth.* in --source-config",
			answer.StatusCode,
		)
	}
	return fmt.Errorf("%.1000s answers %d %s; check that --schemas names a working schema registry",
		answer.URL, answer.StatusCode, http.StatusText(answer.StatusCode))
}

// localTransport passes requests to this broker's registry, with all rights. So a source's schemas
// are checked and audited like a client's.
type localTransport struct{ api *rest.API }

func (t localTransport) RoundTrip(r *http.Request) (_ *http.Response, err error) {
	request := rest.Request{Method: r.Method, Target: r.URL.RequestURI()}
	if r.Body != nil {
		defer r.Body.Close()
		if request.Body, err = io.ReadAll(r.Body); err != nil {
			return nil, err
		}
	}
	answer := t.api.Serve(r.Context(), authorizer.Rights{Caller: audit.Caller{Principal: "mirror"}}, request)
	return &http.Response{StatusCode: answer.Status, Body: io.NopCloser(bytes.NewReader(answer.Body)), Request: r}, nil
}
