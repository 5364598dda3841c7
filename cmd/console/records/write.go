package records

import (
	"net/http"
	"strconv"
	"strings"

	"github.com/twmb/franz-go/pkg/kgo"

	"strandline/cmd/console/page"
	"strandline/cmd/console/visit"
	"strandline/cmd/strandline/output"
	"strandline/cmd/strandline/produce"
	"strandline/cmd/strandline/usage"
)

const writePath = "/console/produce"

// writing is the data of write.html: the form as it was sent, and the outcome.
type writing struct {
	Topic, Partition, Key, Value, Headers string
	Tombstone, ReadOnly                   bool

	Written *kgo.Record
	Err     error
	Command string
}

// serveWrite writes only for a POST to writePath. Any other request shows the form and its command.
func serveWrite(w http.ResponseWriter, r *http.Request) {
	if err := r.ParseForm(); err != nil {
		page.Fail(w, r, page.Topics, usage.Errorf("the form cannot be read: %w; `strandline produce --whole` writes larger records", err))
		return
	}
	// A browser sends each line end of a text area as \r\n.
	area := func(key string) string { return strings.ReplaceAll(r.PostFormValue(key), "\r\n", "\n") }
	f := &writing{
		Topic: r.FormValue("topic"), Partition: r.FormValue("partition"), Key: r.PostFormValue("key"), Value: area("value"), Headers: area("headers"),
		Tombstone: r.PostFormValue("tombstone") != "", ReadOnly: visit.Of(r).ReadOnly,
	}
	record, invalid := f.record()
	if invalid == nil {
		input, args := record.Arguments()
		f.Command = "printf %s " + input + " | " + visit.Of(r).Command(args)
	}
	if r.Method == http.MethodPost {
		if f.Err = invalid; f.Err == nil && r.URL.Path == writePath {
			c := visit.Client(r)
			c.Timeout *= 3 // a write that times out leaves its outcome unknown
			f.Written, f.Err = record.Write(r.Context(), c)
		}
	} else if _, err := visit.Client(r).FindTopic(r.Context(), f.Topic); err != nil {
		page.Fail(w, r, page.Topics, err)
		return
	}
	views.Render(w, r, "write.html", page.View{Title: "Write to " + output.Shown(f.Topic), Section: page.Topics, Status: page.StatusOf(f.Err), Data: f})
}

func (f *writing) record() (produce.Single, error) {
	s := produce.Single{Topic: f.Topic, Partition: -1, Value: []byte(f.Value)}
	if f.Partition != "" {
		n, err := strconv.ParseUint(f.Partition, 10, 31)
		if s.Partition = int32(n); err != nil {
			return s, usage.Errorf("partition %s: want a partition's number, or nothing to choose by key", f.Partition)
		}
	}
	if f.Key != "" {
		s.Key = []byte(f.Key)
	}
	for line := range strings.SplitSeq(f.Headers, "\n") {
		if strings.TrimSpace(line) != "" {
			s.Headers = append(s.Headers, line)
		}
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
