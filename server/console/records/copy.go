package records

import (
	"net/http"
	"slices"
	"strings"

	"github.com/twmb/franz-go/pkg/kgo"

	"strandline/admin/produce"
	"strandline/admin/usage"
	"strandline/server/console/page"
	"strandline/server/console/records/scan"
)

const copyPath = "/console/record/copy"

// wholeRecordLimits makes a scan return records untruncated. Only the number of headers is limited, because a parsed
// header takes far more memory than its wire form.
var wholeRecordLimits = scan.RecordLimits{Bytes: 1<<31 - 1, Headers: 1000}

// checkComplete returns why a record read with wholeRecordLimits is incomplete, or nil.
func checkComplete(r scan.Record) error {
	switch {
	case r.Err != nil:
		return usage.Errorf("partition %d, offsets %d to %d: %w", r.Partition, r.Offset, r.Last, r.Err)
	case len(r.Headers) < r.HeaderCount:
		return usage.Errorf("partition %d, offset %d: the record has more than %d headers; `strandline consume` prints it",
			r.Partition, r.Offset, wholeRecordLimits.Headers)
	}
	return nil
}

// copyView is the data of copy.html.
type copyView struct {
	recordView
	Action          string
	To, ToPartition string
	Origin          deadLetterOrigin
	// ErrorHeaders counts the headers that describe a dead letter's failure. The copy has them only with KeepErrors.
	ErrorHeaders int
	KeepErrors   bool

	Written *kgo.Record
	Failure error
}

// deadLetterOrigin identifies the source of a dead-letter record. Only share groups record the Partition and Offset.
type deadLetterOrigin struct{ Topic, Partition, Offset string }

// deadLetterOriginOf reads the headers that share groups, Kafka Connect and Spring give a dead letter.
func deadLetterOriginOf(r scan.Record) (o deadLetterOrigin) {
	for _, h := range r.Headers {
		switch value := string(h.Value.Bytes); string(h.Name.Bytes) {
		case "__dlq.errors.topic", "__connect.errors.topic", "kafka_dlt-original-topic":
			o.Topic = value
		case "__dlq.errors.partition":
			o.Partition = value
		case "__dlq.errors.offset":
			o.Offset = value
		}
	}
	return o
}

// isErrorHeader reports whether share groups, Kafka Connect or Spring have added a header to a dead letter. A job that
// went back to its queue with such headers would name a stale origin at its next failure.
func isErrorHeader(h kgo.RecordHeader) bool {
	return strings.HasPrefix(h.Key, "__dlq.errors.") || strings.HasPrefix(h.Key, "__connect.errors.") ||
		strings.HasPrefix(h.Key, "kafka_dlt-")
}

// serveCopy shows the form, and for a POST writes the record to another topic. The record's
// bytes never pass through the browser.
func serveCopy(w http.ResponseWriter, r *http.Request) {
	keep := wholeRecordLimits
	keep.Decode = newDecoder(r).decode
	s, err := readRecord(r, keep)
	if err == nil && s.Missing {
		serveRecord(w, r) // the record's page explains the failure
		return
	}
	if err == nil {
		err = checkComplete(s.Record)
	}
	if err != nil {
		page.RenderError(w, r, page.Topics, err)
		return
	}
	c := &copyView{recordView: s, Origin: deadLetterOriginOf(s.Record)}
	c.ErrorHeaders = len(s.Headers) - len(slices.DeleteFunc(headersOf(s.Record), isErrorHeader))
	c.To, c.Action = c.Origin.Topic,
		page.URL(copyPath, "topic", s.Topic, "partition", s.Partition, "offset", s.Offset, "id", s.TopicID)
	if r.Method == http.MethodPost {
		c.To, c.ToPartition = strings.TrimSpace(r.PostFormValue("to")), r.PostFormValue("to-partition")
		c.KeepErrors = r.PostFormValue("keep-errors") != ""
		c.Written, c.Failure = c.write(r)
	}
	views.Render(w, r, "copy.html", page.View{
		Title:   "Write a record again",
		Section: page.Topics,
		Status:  page.HTTPStatusOf(c.Failure),
		Data:    c,
	})
}

func (c *copyView) write(r *http.Request) (*kgo.Record, error) {
	partition, err := parsePartition(c.ToPartition)
	switch {
	case err != nil:
		return nil, err
	case c.To == "":
		return nil, usage.Errorf("give the topic to write to")
	}
	record := produce.SingleRecord{
		Topic:      c.To,
		Partition:  partition,
		Key:        c.Key.Bytes,
		Value:      c.Value.Bytes,
		RawHeaders: headersOf(c.Record),
	}
	if !c.KeepErrors {
		record.RawHeaders = slices.DeleteFunc(record.RawHeaders, isErrorHeader)
	}
	return record.Write(r.Context(), produceClient(r))
}

func headersOf(r scan.Record) (headers []kgo.RecordHeader) {
	for _, h := range r.Headers {
		headers = append(headers, kgo.RecordHeader{Key: string(h.Name.Bytes), Value: h.Value.Bytes})
	}
	return headers
}
