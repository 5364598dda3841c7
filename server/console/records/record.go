package records

import (
	"fmt"
	"net/http"

	"strandline/admin/output"
	"strandline/admin/usage"
	"strandline/server/console/page"
	"strandline/server/console/records/scan"
	"strandline/server/console/visit"
)

// shownBytesMax bounds each field on a record's page. It is twice what a topic takes by
// default. A download has no such bound.
const shownBytesMax = 2 << 20

// single is the data of record.html.
type single struct {
	scan.Record
	Topic, TopicID string
	ReadOnly       bool
	Log            scan.Log
	Missing        bool // the offset holds no record
	Command        string
}

// readRecord reads the record that the query names.
func readSingle(r *http.Request, keep scan.Keep) (s single, err error) {
	q, err := parseRequest(r.URL.Query())
	if err != nil {
		return s, err
	}
	if q.Partition < 0 || q.From != "offset" {
		return s, usage.Errorf("the link of a record needs a partition and an offset")
	}
	offset := q.position.N
	t, p, err := read(r, q, scan.Query{Count: 1, Ceiling: offset + 1, Floor: scan.Cursor{offset}, Keep: keep})
	switch {
	case err != nil:
		return s, err
	case len(p.Failed) > 0:
		return s, problemsOf(p.Failed)[0]
	case q.recreated(t):
		return s, usage.Errorf("topic %s was deleted and created again, so the offset now means another record", q.Topic)
	}
	s = single{Record: scan.Record{Partition: q.Partition, Offset: offset}, Topic: q.Topic, TopicID: t.ID, Log: t.Logs[0], Missing: len(p.Records) == 0}
	if s.ReadOnly = visit.Of(r).ReadOnly; !s.Missing {
		s.Record = p.Records[0]
	}
	return s, nil
}

func serveRecord(w http.ResponseWriter, r *http.Request) {
	d, download := newDecoder(r), r.URL.Query().Has("download")
	keep := scan.Keep{Bytes: shownBytesMax, Headers: whole.Headers, Decode: d.decode}
	if download {
		keep = whole
	}
	s, err := readSingle(r, keep)
	if err != nil {
		page.Fail(w, r, page.Topics, err)
		return
	}
	view := page.View{Title: fmt.Sprintf("Offset %d of %s", s.Offset, output.Shown(s.Topic)), Section: page.Topics, Status: http.StatusNotFound, Data: &s}
	if !s.Missing {
		args := fmt.Sprintf("consume %s --partition %d --offset %d --count 1 -o json", output.ShellWord(s.Topic), s.Partition, s.Offset)
		if s.Command, view.Status = visit.Of(r).Command(args), http.StatusOK; d.decoded {
			s.Command = visit.Of(r).RegistryCommand(args + " --decode")
		}
	}
	if download && !s.Missing && s.Err == nil {
		attach(w, "application/octet-stream", fmt.Sprintf("%s-%d-%d.bin", s.Topic, s.Partition, s.Offset))
		_, _ = w.Write(s.Value.Bytes)
		return
	}
	views.Render(w, r, "record.html", view)
}
