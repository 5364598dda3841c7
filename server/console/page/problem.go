package page

import (
	"context"
	"errors"
	"maps"
	"net"
	"net/http"
	"net/url"
	"strings"

	"github.com/twmb/franz-go/pkg/kerr"

	"strandline/admin/client"
	"strandline/admin/usage"
)

// StatusError gives an HTTP status to an error that is not a Kafka error.
type StatusError struct {
	Status int
	Err    error
}

func (e *StatusError) Error() string { return e.Err.Error() }

func (e *StatusError) Unwrap() error { return e.Err }

// HTTPStatusOf returns the HTTP status code for a page that failed with err, or 200 if err is nil.
func HTTPStatusOf(err error) int {
	kafka, _ := errors.AsType[*kerr.Error](err)
	exit, _ := errors.AsType[*usage.ExitError](err)
	own, _ := errors.AsType[*StatusError](err)
	switch {
	case err == nil:
		return http.StatusOK
	case own != nil:
		return own.Status
	case client.IsAuthorizationError(err):
		return http.StatusForbidden
	case errors.Is(err, kerr.UnknownTopicOrPartition), errors.Is(err, kerr.GroupIDNotFound),
		errors.Is(err, kerr.TransactionalIDNotFound):
		return http.StatusNotFound
	case exit != nil && exit.Code == usage.ExitUsage, errors.Is(err, kerr.InvalidTopicException),
		errors.Is(err, kerr.InvalidConfig):
		return http.StatusBadRequest
	case errors.Is(err, kerr.PolicyViolation):
		return http.StatusConflict
	case kafka != nil && kafka.Retriable, timedOut(err), errors.As(err, new(*net.OpError)):
		return http.StatusServiceUnavailable
	}
	return http.StatusBadGateway
}

func timedOut(err error) bool {
	if explained, ok := errors.AsType[*client.ExplainedError](err); ok {
		return explained.TimedOut
	}
	return errors.Is(err, context.DeadlineExceeded)
}

// errorBox is an error as a page shows it.
type errorBox struct {
	Title, Text string
	Denied      bool
}

func newErrorBox(err error) errorBox {
	p := errorBox{Title: "Failed", Text: withoutProtocolName(client.ExplainError(err), err)}
	switch HTTPStatusOf(err) {
	case http.StatusForbidden:
		p.Title = "Denied"
		p.Text = client.DescribeError(err)
		p.Denied = true
	case http.StatusNotFound:
		p.Title = "Not found"
	case http.StatusBadRequest:
		p.Title = "Not valid"
	case http.StatusServiceUnavailable:
		p.Title = "Not available"
	}
	if timedOut(err) { // the error's own text would suggest a command-line flag
		p.Text = "A broker did not answer in time. The Cluster page shows which brokers are down."
	}
	if labelled, ok := errors.AsType[labelledError](err); ok {
		p.Text = labelled.reword(p.Text)
	}
	return p
}

// withoutProtocolName takes the name of a Kafka error out of its text, if a sentence of its own says more.
func withoutProtocolName(text string, err error) string {
	kafka, _ := errors.AsType[*kerr.Error](err)
	if kafka == nil || (kafka != kerr.InvalidConfig && !errors.As(err, new(*client.KafkaError))) {
		return text
	}
	return strings.NewReplacer(kafka.Error()+" ", "", kafka.Message+": ", "").Replace(text)
}

// RenderError responds with a page that shows only an error. If a GET failed because a broker is unavailable, the page
// reloads itself. After a POST, it keeps the form's fields and offers to send them again.
func RenderError(w http.ResponseWriter, r *http.Request, section Section, err error) {
	if r.Method == http.MethodGet && HTTPStatusOf(err) == http.StatusServiceUnavailable {
		w.Header().Set("Refresh", "5")
	}
	fields := maps.Clone(r.PostForm)
	delete(fields, tokenField)
	layoutViews.Render(w, r, "failure", View{
		Title:   newErrorBox(err).Title,
		Section: section,
		Status:  HTTPStatusOf(err),
		Data: struct {
			Section Section
			Err     error
			Action  string
			Fields  url.Values
		}{section, err, r.URL.RequestURI(), fields},
	})
}
