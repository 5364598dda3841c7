package records

import (
	"fmt"
	"mime"
	"net/http"

	"strandline/cmd/console/page"
	"strandline/cmd/console/records/scan"
	"strandline/cmd/console/visit"
	"strandline/cmd/strandline/output"
	"strandline/cmd/strandline/usage"
)

// shownBytesMax bounds each field on a record's page. It is twice what a topic takes by
// default. A download has no such bound.
const shownBytesMax = 2 << 20

// single is the data of record.html.
type single struct {
	scan.Record
	Topic   string
	Log     scan.Log
	Missing bool // the offset holds no record
	Command string
}

func serveRecord(w http.ResponseWriter, r *http.Request) {
	q, err := parseRequest(r.URL.Query())
	if err == nil && (q.Partition < 0 || q.From != "offset") {
		err = usage.Errorf("the link of a record needs a partition and an offset")
	}
	if err != nil {
		page.Fail(w, r, page.Topics, err)
		return
	}
	offset, download := q.position.N, r.URL.Query().Has("download")
	query := scan.Query{Count: 1, Ceiling: offset + 1, Floor: scan.Cursor{offset}, Keep: scan.Keep{Bytes: shownBytesMax, Headers: 1000}}
	if download {
		query.Keep = scan.Keep{Bytes: 1<<31 - 1}
	}
	t, p, err := read(r, q, query)
	if err == nil && len(p.Failed) > 0 {
		err = problemsOf(p.Failed)[0]
	}
	if err != nil {
		page.Fail(w, r, page.Topics, err)
		return
	}
	s := single{Record: scan.Record{Partition: q.Partition, Offset: offset}, Topic: q.Topic, Log: t.Logs[0], Missing: len(p.Records) == 0}
	view := page.View{Title: fmt.Sprintf("Offset %d of %s", offset, output.Shown(q.Topic)), Section: page.Topics, Status: http.StatusNotFound, Data: &s}
	if !s.Missing {
		s.Record, view.Status = p.Records[0], http.StatusOK
		s.Command = visit.Of(r).Command(fmt.Sprintf("consume %s --partition %d --offset %d --count 1 -o json", output.ShellWord(q.Topic), q.Partition, offset))
	}
	if download && !s.Missing && s.Err == nil {
		w.Header().Set("Content-Type", "application/octet-stream")
		w.Header().Set("X-Content-Type-Options", "nosniff")
		w.Header().Set("Content-Disposition", mime.FormatMediaType("attachment", map[string]string{"filename": fmt.Sprintf("%s-%d-%d.bin", q.Topic, q.Partition, offset)}))
		_, _ = w.Write(s.Value.Bytes)
		return
	}
	views.Render(w, r, "record.html", view)
}
