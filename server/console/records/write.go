package records

import (
	"context"
	"errors"
	"math"
	"net/http"
	"slices"
	"strings"

	"github.com/twmb/franz-go/pkg/kgo"

	"strandline/admin/client"
	"strandline/admin/output"
	"strandline/admin/produce"
	"strandline/admin/report"
	"strandline/admin/topic"
	"strandline/admin/usage"
	"strandline/schema/serde"
	"strandline/server/console/page"
	"strandline/server/console/schemas"
	"strandline/server/console/visit"
)

const writePath = "/console/produce"

// writeForm is the data of write.html: the form as it was sent, and the outcome.
type writeForm struct {
	Topic, Partition, Key, Value, Headers string
	TopicID                               string
	Tombstone, ReadOnly                   bool
	KeySchema, ValueSchema                schemaChoice
	Traits                                report.TopicTraits // of the topic, unless the form was sent
	HasRegistry                           bool
	Subjects                              []string // registry subjects that the form suggests
	RegistryErr                           error    // why the subjects could not be listed

	Written *kgo.Record
	Err     error
	Command string
}

// Name returns the topic's name, for the shared templates.
func (f *writeForm) Name() string { return f.Topic }

// traitsOf returns a topic's traits. If they cannot be read, the page offers a write, which the broker refuses if it
// must.
func traitsOf(r *http.Request, name string) report.TopicTraits {
	traits, _ := topic.FetchTraits(r.Context(), visit.Client(r), name)
	return traits[name]
}

// schemaChoice is the schema of a key or a value. Without a subject, the text is written as it is.
type schemaChoice struct{ Subject, Message string }

// suggestedSubjectsMax bounds the subjects that the form suggests.
const suggestedSubjectsMax = 500

// serveWrite writes only for a POST to writePath. Any other request shows the form and its command.
func serveWrite(w http.ResponseWriter, r *http.Request) {
	if err := r.ParseForm(); err != nil {
		page.RenderError(w, r, page.Topics,
			usage.Errorf("the form cannot be read: %w; `strandline produce --whole` writes larger records", err))
		return
	}
	// A browser sends each line end of a text area as \r\n.
	area := func(key string) string { return strings.ReplaceAll(r.PostFormValue(key), "\r\n", "\n") }
	f := &writeForm{
		Topic:       r.FormValue("topic"),
		TopicID:     r.PostFormValue(page.TopicIDField),
		Partition:   r.FormValue("partition"),
		Key:         r.PostFormValue("key"),
		Value:       area("value"),
		Headers:     area("headers"),
		Tombstone:   r.PostFormValue("tombstone") != "",
		ReadOnly:    visit.FromRequest(r).ReadOnly,
		KeySchema:   schemaChoice{r.PostFormValue("key-schema"), r.PostFormValue("key-message")},
		ValueSchema: schemaChoice{r.PostFormValue("schema"), r.PostFormValue("message")},
	}
	if r.Method != http.MethodPost {
		t, err := visit.Client(r).FindTopic(r.Context(), f.Topic)
		if err != nil {
			page.RenderError(w, r, page.Topics, err)
			return
		}
		f.TopicID, f.Traits = page.TopicID(t), traitsOf(r, f.Topic)
		f.preselectSubjects(f.suggestSubjects(r))
	}
	record, invalid := f.record()
	if invalid == nil {
		f.Command = f.command(visit.FromRequest(r), record)
	}
	if r.Method == http.MethodPost {
		if f.Err = invalid; f.Err == nil && r.URL.Path == writePath {
			f.Written, f.Err = f.write(r, record)
		}
	}
	if r.Method == http.MethodPost && r.URL.Path == writePath { // a preview needs only the command
		f.suggestSubjects(r)
	}
	views.Render(w, r, "write.html", page.View{
		Title:   "Write to " + output.SafeName(f.Topic),
		Section: page.Topics,
		Status:  page.HTTPStatusOf(f.Err),
		Data:    f,
	})
}

// suggestSubjects fills the form's list of registry subjects. It returns all, of which the list may lack some.
func (f *writeForm) suggestSubjects(r *http.Request) []string {
	ctx, cancel := context.WithTimeout(r.Context(), schemaLookupBudget)
	defer cancel()
	_, subjects, err := schemas.Subjects(ctx, r)
	if f.HasRegistry = !errors.Is(err, schemas.ErrNoRegistry); f.HasRegistry {
		f.RegistryErr = err
	}
	f.Subjects = subjects[:min(len(subjects), suggestedSubjectsMax)]
	return subjects
}

// preselectSubjects chooses TOPIC-key and TOPIC-value, which consumers expect.
func (f *writeForm) preselectSubjects(subjects []string) {
	if slices.Contains(subjects, f.Topic+"-key") {
		f.KeySchema.Subject = f.Topic + "-key"
	}
	if slices.Contains(subjects, f.Topic+"-value") {
		f.ValueSchema.Subject = f.Topic + "-value"
	}
}

func (f *writeForm) command(v visit.Visit, record produce.SingleRecord) string {
	input, args := record.EquivalentCommand()
	flags := f.ValueSchema.commandLineFlags("--", record.Value) + f.KeySchema.commandLineFlags("--key-", record.Key)
	if flags == "" {
		return "printf %s " + input + " | " + v.Command(args)
	}
	if !f.Tombstone && (strings.TrimSpace(f.Key) == "null" || strings.TrimSpace(f.Value) == "null") {
		flags += " --null-marker NO_NULL" // the command would take null for a tombstone
	}
	return "printf %s " + input + " | " + v.RegistryCommand(args+flags)
}

func (s schemaChoice) commandLineFlags(prefix string, text []byte) (flags string) {
	if s.Subject == "" || text == nil {
		return ""
	}
	flags = " " + prefix + "schema " + output.ShellQuote(s.Subject)
	if s.Message != "" {
		flags += " " + prefix + "message " + output.ShellQuote(s.Message)
	}
	return flags
}

func (f *writeForm) write(r *http.Request, record produce.SingleRecord) (_ *kgo.Record, err error) {
	if record.Key, err = f.KeySchema.encode(r, "key", record.Key); err != nil {
		return nil, err
	}
	if record.Value, err = f.ValueSchema.encode(r, "value", record.Value); err != nil {
		return nil, err
	}
	// This check comes last, because Produce itself finds the topic by its name.
	t, err := visit.Client(r).FindTopic(r.Context(), f.Topic)
	if err != nil {
		return nil, err
	}
	if err := page.CheckTopicID(f.TopicID, t); err != nil {
		f.TopicID = page.TopicID(t)
		return nil, err
	}
	return record.Write(r.Context(), produceClient(r))
}

// encode serializes a key or value, given as JSON, with the chosen schema. It returns nil for nil text.
func (s schemaChoice) encode(r *http.Request, keyOrValue string, text []byte) ([]byte, error) {
	if s.Subject == "" || text == nil {
		return text, nil
	}
	subject, _ := serde.SplitVersion(s.Subject)
	registry, err := schemas.RegistryFor(r, subject)
	if err != nil {
		return nil, err
	}
	encoder, err := serde.New(registry).Encoder(r.Context(), s.Subject, s.Message)
	if errors.As(err, new(*serde.UnavailableError)) {
		return nil, schemas.ExplainError(err)
	} else if err != nil {
		return nil, usage.Errorf("%w", err)
	}
	if text, err = encoder.Encode(text); err != nil {
		return nil, usage.Errorf("the %s does not fit version %d of %s: %w", keyOrValue, encoder.Version, subject, err)
	}
	return text, nil
}

// produceClient has a longer timeout than reads, because a write that times out has an unknown outcome.
func produceClient(r *http.Request) *client.Flags {
	c := visit.Client(r)
	c.Timeout *= 3
	return c
}

// parsePartition reads the partition to write to. An empty field gives -1.
func parsePartition(field string) (int32, error) {
	if strings.TrimSpace(field) == "" {
		return -1, nil
	}
	n, err := page.ParseNumber("Partition", field, 0, math.MaxInt32)
	return int32(n), err
}

func (f *writeForm) record() (s produce.SingleRecord, err error) {
	s = produce.SingleRecord{Topic: f.Topic, Value: []byte(f.Value)}
	if s.Partition, err = parsePartition(f.Partition); err != nil {
		return s, err
	}
	if f.Key != "" {
		s.Key = []byte(f.Key)
	}
	for line := range strings.SplitSeq(f.Headers, "\n") {
		if strings.TrimSpace(line) == "" {
			continue
		}
		name, value, ok := strings.Cut(line, "=")
		name = strings.TrimSpace(name)
		if !ok || name == "" {
			return s, usage.Errorf("the line %s under Headers is not KEY=VALUE", output.SafeName(line))
		}
		s.Headers = append(s.Headers, name+"="+strings.TrimSpace(value))
	}
	switch {
	case strings.ContainsRune(f.Key+f.Value+f.Headers, 0):
		return s, usage.Errorf("the form takes only text; `strandline produce --whole` writes any bytes")
	case f.Tombstone && f.Value != "":
		return s, usage.Errorf("a tombstone has no value; clear the value or the box")
	case f.Tombstone:
		s.Value = nil
	}
	return s, nil
}
