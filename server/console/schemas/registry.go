package schemas

import (
	"context"
	"errors"
	"net/http"
	"slices"
	"strings"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"
	"github.com/twmb/franz-go/pkg/sr"

	"strandline/admin/client"
	"strandline/schema/serde"
	"strandline/server/console/page"
	"strandline/server/console/visit"
)

// ErrNoRegistry is the console's wording of client.ErrNoRegistry.
var ErrNoRegistry = errors.New(
	"the cluster has no schema registry; set `schema.registry.listeners`, or `console.schema.registry.url` to use another registry",
)

// ExplainError gives a registry error an HTTP status and advice that suits the console.
// The original advice names command-line flags.
func ExplainError(err error) error {
	if err == nil || errors.As(err, new(*page.StatusError)) {
		return err
	}
	status := 0
	if answer, ok := errors.AsType[*sr.ResponseError](err); ok {
		status = answer.StatusCode
	} else if down, ok := errors.AsType[*serde.UnavailableError](err); ok {
		status = down.Status
	}
	explained, _ := errors.AsType[*client.ExplainedError](err)
	switch {
	case errors.Is(err, client.ErrNoRegistry):
		return &page.StatusError{Status: http.StatusNotFound, Err: ErrNoRegistry}
	case errors.Is(err, context.DeadlineExceeded), explained != nil && explained.TimedOut:
		status, err = http.StatusServiceUnavailable, errors.New("the schema registry did not answer in time")
	case status == http.StatusUnauthorized:
		status, err = http.StatusBadGateway, errors.New(
			"the schema registry refuses the console's login; check `console.schema.registry.basic.auth.user.info`")
	case status == 0:
		status = http.StatusServiceUnavailable
	case status != http.StatusForbidden && status != http.StatusServiceUnavailable && !serde.NotFound(err):
		status = http.StatusBadGateway
	}
	return &page.StatusError{Status: status, Err: errors.New(client.DescribeError(serde.Explain(err)))}
}

// topicOf returns the topic whose ACLs control access to a subject.
func topicOf(subject string) string {
	if topic, ok := strings.CutSuffix(subject, "-key"); ok {
		return topic
	}
	return strings.TrimSuffix(subject, "-value")
}

// readableSubjects keeps the subjects on whose topic the user has Describe permission. The built-in registry applies
// that rule itself, but an external registry sees only the console's login, so its subjects are filtered here.
func readableSubjects(r *http.Request, subjects []string) ([]string, error) {
	if visit.FromRequest(r).OtherRegistry == nil || len(subjects) == 0 {
		return subjects, nil
	}
	req, allowed := kmsg.NewPtrMetadataRequest(), map[string]bool{}
	for _, subject := range subjects {
		req.Topics = append(req.Topics, kmsg.MetadataRequestTopic{Topic: new(topicOf(subject))})
	}
	err := visit.Client(r).WithConn(r.Context(), func(ctx context.Context, conn *client.Connection) error {
		resp, err := req.RequestWith(ctx, conn)
		if err != nil {
			return err
		}
		for _, t := range resp.Topics {
			if t.Topic != nil {
				allowed[*t.Topic] = t.ErrorCode != kerr.TopicAuthorizationFailed.Code
			}
		}
		return nil
	})
	return slices.DeleteFunc(subjects, func(subject string) bool { return !allowed[topicOf(subject)] }), err
}

// RegistryFor returns a schema registry client, or an authorization error if the request's user may not read subject.
func RegistryFor(r *http.Request, subject string) (*sr.Client, error) {
	switch left, err := readableSubjects(r, []string{subject}); {
	case err != nil:
		return nil, err
	case len(left) == 0:
		return nil, client.KafkaErrorf(kerr.TopicAuthorizationFailed, "subject %q needs Describe on topic %q",
			subject, topicOf(subject))
	}
	registry, err := visit.Registry(r)
	return registry, ExplainError(err)
}

// Subjects lists the subjects that the user may read.
func Subjects(ctx context.Context, r *http.Request) (*sr.Client, []string, error) {
	registry, err := visit.Registry(r)
	if err != nil {
		return nil, nil, ExplainError(err)
	}
	subjects, err := registry.Subjects(ctx)
	if err != nil {
		return nil, nil, ExplainError(err)
	}
	slices.Sort(subjects)
	subjects, err = readableSubjects(r, subjects)
	return registry, subjects, err
}

// TopicSchema is the latest schema of a topic's keys or values.
type TopicSchema struct {
	sr.SubjectSchema
	Part  string   // "Key" or "Value"
	Lines []string // nil for a long text, which only the subject's page shows
}

// OfTopic returns the schemas of a topic. Without a registry it has none.
func OfTopic(r *http.Request, topic string) (found []TopicSchema, _ error) {
	const textMax = 16 << 10
	registry, err := RegistryFor(r, topic+"-value")
	if err != nil {
		return nil, err
	}
	for _, part := range []string{"Key", "Value"} {
		switch latest, err := registry.SchemaByVersion(r.Context(), topic+"-"+strings.ToLower(part), serde.LatestVersion); {
		case errors.Is(err, client.ErrNoRegistry):
			return nil, nil
		case serde.NotFound(err):
		case err != nil:
			return found, ExplainError(err)
		case len(latest.Schema.Schema) > textMax:
			found = append(found, TopicSchema{latest, part, nil})
		default:
			found = append(found, TopicSchema{latest, part, linesOf(latest.Schema.Schema)})
		}
	}
	return found, nil
}
