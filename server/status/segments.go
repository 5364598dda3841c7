package status

import (
	"bytes"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"iter"
	"net/http"
	"strings"

	"strandline/admin/report"
	"strandline/internal/cluster"
	"strandline/metadata/catalog"
	"strandline/metadata/watch"
	"strandline/server/admin"
	"strandline/tiering/location"
	"strandline/tiering/manifest"
)

// segmentsPerPage makes a page about 1 MiB of JSON. It also bounds the non-live segments that are sorted in memory.
const segmentsPerPage = 4096

// segments answers with one page of the remote segments, or with all of them if the query has no cursor. It asks no
// other node, because every node has a full copy of the catalog.
func (r *Reporter) segments(ctx context.Context, q Query) (json.RawMessage, error) {
	list, err := r.segmentList(q)
	if err != nil {
		return nil, err
	}
	if !q.url.Query().Has(report.SegmentsFromParameter) {
		var all bytes.Buffer
		err := list.writeAll(ctx, &all)
		return all.Bytes(), err
	}
	var from report.SegmentCursor
	if err := json.Unmarshal([]byte(q.url.Query().Get(report.SegmentsFromParameter)), &from); err != nil {
		return nil, fmt.Errorf("%w: %s: %w", errBadQuery, report.SegmentsFromParameter, err)
	}
	page, err := list.page(from)
	if err != nil {
		return nil, err
	}
	return json.Marshal(page)
}

// serveSegments is serveStatus for the segments. It sends the whole list while it reads it.
func (r *Reporter) serveSegments(w http.ResponseWriter, req *http.Request) {
	if req.URL.Query().Has(report.SegmentsFromParameter) {
		r.serveStatus(w, req)
		return
	}
	var list segmentList
	prepare := endpoints[report.SegmentsPath]
	prepare.build = func(r *Reporter, _ context.Context, q Query) (_ json.RawMessage, err error) {
		list, err = r.segmentList(q)
		return nil, err
	}
	if !r.beginAnswer(w, r.buildResponse(req.Context(), admin.CallerOf(req), prepare, req.URL)) {
		return
	}
	if err := list.writeAll(req.Context(), w); err != nil {
		r.Logger.Info("a list of the tier's segments was cut off", "err", err)
		panic(http.ErrAbortHandler) // closes the connection, so that the client sees the failure
	}
}

// segmentList reads the remote segments of a query's topics, by topic and partition.
type segmentList struct {
	query   Query
	catalog watch.Catalog
}

func (r *Reporter) segmentList(q Query) (segmentList, error) {
	if r.Parts == nil { // the keys depend on the store's location
		return segmentList{}, errors.New("this node runs no broker; ask a broker for the tier's segments")
	}
	return segmentList{q, location.RelocatedCatalog(r.Meta.Catalog(), r.Parts.Store)}, nil
}

// writeAll writes the list as one JSON array. It writes between pages, so a slow reader keeps no catalog snapshot open.
func (l segmentList) writeAll(ctx context.Context, w io.Writer) error {
	text, separator := []byte("["), ""
	for from := new(report.SegmentCursor); ctx.Err() == nil; {
		page, err := l.page(*from)
		if err != nil {
			return err
		}
		for _, s := range page.Segments {
			row, err := json.Marshal(s)
			if err != nil {
				return err
			}
			text = append(append(text, separator...), row...)
			separator = ","
		}
		if page.Next == nil {
			_, err := w.Write(append(text, "]\n"...))
			return err
		}
		if _, err := w.Write(text); err != nil {
			return err
		}
		text, from = text[:0], page.Next
	}
	return ctx.Err()
}

// page returns the page that begins at from. It never ends between segments that have the same cursor.
func (l segmentList) page(from report.SegmentCursor) (report.SegmentPage, error) {
	page := report.SegmentPage{Segments: make([]report.TierSegment, 0, segmentsPerPage)}
	var last report.SegmentCursor
	for tp, start := range l.partitions(from) {
		for _, at := range l.passes(tp, start) {
			for s, err := range l.read(tp, at) {
				if err != nil {
					return page, err
				}
				at.Base = s.Base
				if at.Pass == report.PassNonLive {
					at.ID = s.ID
				}
				if len(page.Segments) >= segmentsPerPage && at != last {
					page.Next = &at
					return page, nil
				}
				page.Segments = append(page.Segments, describeSegment(at.Topic, tp, s))
				last = at
			}
		}
	}
	return page, nil
}

// partitions yields the partitions that remain at from, each with the cursor at which to begin it.
func (l segmentList) partitions(from report.SegmentCursor) iter.Seq2[cluster.TopicPartition, report.SegmentCursor] {
	return func(yield func(cluster.TopicPartition, report.SegmentCursor) bool) {
		for t := range l.query.img.TopicsFrom(from.Topic) {
			if !l.query.includesTopic(t) {
				continue
			}
			at := report.SegmentCursor{Topic: t.Name}
			if t.Name == from.Topic && from.Partition >= 0 {
				at = from
			}
			for int(at.Partition) < len(t.Partitions) {
				if !yield(cluster.TopicPartition{Topic: t.ID, Partition: at.Partition}, at) {
					return
				}
				at = report.SegmentCursor{Topic: t.Name, Partition: at.Partition + 1}
			}
		}
	}
}

// passes returns the start of each pass that remains for a partition. The live segments come before the others, so that
// one which expires meanwhile is not missed.
func (l segmentList) passes(tp cluster.TopicPartition, at report.SegmentCursor) []report.SegmentCursor {
	sum, known := l.catalog.Summary(tp)
	if !known {
		return nil
	}
	if at.Pass == report.PassNonLive || (at.Pass == report.PassAll && sum.StartedCount+sum.DeadCount <= segmentsPerPage) {
		return []report.SegmentCursor{at}
	}
	at.Pass = report.PassLive
	return []report.SegmentCursor{at, {Topic: at.Topic, Partition: at.Partition, Pass: report.PassNonLive}}
}

// read yields the rest of one pass.
func (l segmentList) read(tp cluster.TopicPartition, at report.SegmentCursor) iter.Seq2[catalog.Segment, error] {
	switch at.Pass {
	case report.PassLive:
		return l.catalog.Live(tp, at.Base)
	case report.PassNonLive:
		return l.catalog.NonLive(tp, at.ID)
	}
	return l.catalog.Segments(tp, at.Base)
}

func describeSegment(topic string, tp cluster.TopicPartition, s catalog.Segment) report.TierSegment {
	base, ok := manifest.SegmentBase(s.Key) // a recovery may have lowered the segment's base offset to cover lost records
	if !ok {
		base = s.Base
	}
	return report.TierSegment{
		Topic:      topic,
		Partition:  tp.Partition,
		BaseOffset: base,
		LastOffset: s.ObjectLastOffset(base),
		Bytes:      s.Object.ObjectBytes,
		Key:        s.Key,
		State:      strings.ToLower(s.State.String()),
	}
}
