package scan

import (
	"cmp"
	"context"
	"errors"
	"math"
	"slices"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"

	"strandline/admin/client"
	"strandline/admin/consume"
	"strandline/admin/report"
	"strandline/broker/storage/recordbatch"
	"strandline/internal/keyhash"
)

const (
	// BatchBytesMax bounds what one batch may decompress to.
	BatchBytesMax = 32 << 20
	// The byte limits of a Fetch, in total and per partition. A broker exceeds both if needed to send one whole batch.
	fetchBytesMax, partitionBytesMax = 4 << 20, 1 << 20
)

// fetchSlots is a semaphore that bounds the responses and decompressed batches held by all scans.
var fetchSlots = make(chan struct{}, 8)

// Query says which page of records a scan reads.
type Query struct {
	From     Cursor
	Backward bool
	Floor    Cursor // if set, offsets below it are not read
	Ceiling  int64  // exclusive upper bound of the offsets read; 0: none
	Filter   Filter // nil: every record
	Count    int    // records in a page; with 0, the scan only finds out whether there is one more
	Keep     RecordLimits
	// Keys, if set, covers every record that matters to Filter. The scan then skips what the key index rules out.
	Keys *keyhash.Probe

	// Bytes and Time (0: unlimited) limit a scan, but end it only once it has made progress. Bytes counts the fetched or
	// the decompressed size, whichever is larger.
	Bytes int64
	Time  time.Duration
}

// StopReason says why a scan has ended.
type StopReason int

const (
	AtEnd    StopReason = iota // the scan reached the end of every readable partition
	PageFull                   // and a further record was found
	OutOfBytes
	OutOfTime
)

// Page is the result of a scan.
type Page struct {
	Records  []Record // in the direction of the scan
	From, To Cursor
	Ending   StopReason
	Bytes    int64
	// The number of offsets before From (Behind), between From and To (Passed), and after To (Ahead), in scan direction.
	Behind, Passed, Ahead int64
	// Failed lists the partitions that were not read as far as needed. Behind and Ahead leave them out.
	Failed []Log
	// Unread is the number of offsets that those have after To. If Uncounted is set, that of some is unknown.
	Unread    int64
	Uncounted bool
}

// partitionReader is the state of one partition in a scan.
type partitionReader struct {
	Log
	from, at int64
	located  bool // Start, End and from are known
	// rank is a lower bound of the sort keys of this partition's unread records. It never decreases.
	rank    int64
	dropped bool // a record did not fit into the page, so no later one will

	bytes   int32     // size limit of this partition in the next Fetch
	window  int64     // how many offsets before the current position a backward Fetch starts
	fetches int       // how many Fetch requests the last window took
	waiting time.Time // when fetches began to return no data; zero after data arrives

	keys keyLookup
}

// rankedRecord is a record with the key by which the page is sorted.
type rankedRecord struct {
	Record
	rank   int64
	reader *partitionReader
}

// scanner fills a page with the records that have the lowest sort keys (ranks). A rank is the record's timestamp,
// negated in a backward scan, and raised if necessary to keep the offset order within a partition.
type scanner struct {
	Query
	readers []*partitionReader
	found   []rankedRecord // sorted; at most Count
	decoder *recordbatch.Decoder
	began   time.Time
	bytes   int64
	moved   bool
}

// Scan reads a page. It fails only if ctx ends.
func (t *Topic) Scan(ctx context.Context, q Query) (Page, error) {
	s := &scanner{Query: q, began: time.Now()}
	s.Count++ // read one extra record to find out whether there is a next page
	for i, log := range t.Logs {
		r := &partitionReader{Log: log, from: q.From.at(i), rank: math.MinInt64, window: int64(s.Count)}
		r.bytes = int32(min(max(fetchBytesMax/len(t.Logs), 4<<10), partitionBytesMax/4))
		if r.from == unknownOffset && r.Err == nil {
			r.Err = errors.New("the leader did not answer when the time was looked up; start from the time again")
		}
		if r.located = r.Err == nil; r.located {
			r.End = min(r.End, cmp.Or(q.Ceiling, r.End))
			r.Start = min(max(r.Start, q.Floor.at(i)), r.End)
			r.from = min(max(r.from, r.Start), r.End)
		}
		r.at, r.keys.unasked = r.from, report.OffsetRange{From: r.Start, End: r.End}
		s.readers = append(s.readers, r)
	}
	for leader := int32(-1); !s.budgetSpent() && ctx.Err() == nil; {
		readers := s.partitionsForNextFetch(leader)
		if len(readers) == 0 {
			break
		}
		leader = readers[0].Leader
		if readers = s.skipOtherKeys(ctx, t, readers); len(readers) == 0 {
			continue
		}
		select {
		case fetchSlots <- struct{}{}:
			s.fetchAndScan(ctx, t, readers)
			<-fetchSlots
		case <-ctx.Done():
		}
	}
	return s.page(q.Count), ctx.Err()
}

func (s *scanner) budgetSpent() bool {
	return s.moved && (s.bytes >= s.Bytes || (s.Time > 0 && time.Since(s.began) >= s.Time))
}

// offsetsLeft counts the offsets that r has yet to scan.
func (s *scanner) offsetsLeft(r *partitionReader) int64 {
	if s.Backward {
		return r.at - r.Start
	}
	return r.End - r.at
}

// sortKeyForDirection returns n, negated in a backward scan, so that ascending keys follow the scan direction.
func (s *scanner) sortKeyForDirection(n int64) int64 {
	if s.Backward {
		return -n
	}
	return n
}

// precedes reports whether r's next record may sort before other.
func (s *scanner) precedes(r *partitionReader, other *rankedRecord) bool {
	return r.rank < other.rank || (r.rank == other.rank && s.sortKeyForDirection(int64(r.Partition-other.Partition)) < 0)
}

func (s *scanner) pageHasRoomFor(r *partitionReader) bool {
	return !r.dropped && (len(s.found) < s.Count || s.precedes(r, &s.found[len(s.found)-1]))
}

func (s *scanner) needsFetch(r *partitionReader) bool {
	return r.Err == nil && s.offsetsLeft(r) > 0 && s.pageHasRoomFor(r)
}

// partitionsForNextFetch chooses the partitions of a Fetch. Leaders take turns, and the partitions
// that are furthest behind go first.
func (s *scanner) partitionsForNextFetch(previousLeader int32) []*partitionReader {
	readers := slices.DeleteFunc(slices.Clone(s.readers), func(r *partitionReader) bool { return !s.needsFetch(r) })
	slices.SortStableFunc(readers, func(a, b *partitionReader) int {
		return cmp.Or(cmp.Compare(uint32(a.Leader-previousLeader-1), uint32(b.Leader-previousLeader-1)),
			cmp.Compare(a.rank, b.rank))
	})
	room := min(fetchBytesMax, s.Bytes-s.bytes)
	for i, r := range readers {
		if room -= int64(r.bytes); i > 0 && (room < 0 || r.Leader != readers[0].Leader) {
			return readers[:i]
		}
	}
	return readers
}

// fetchAndScan sends one Fetch request for the readers' partitions and scans the response.
func (s *scanner) fetchAndScan(ctx context.Context, t *Topic, readers []*partitionReader) {
	parts, asked := make([]consume.FetchPartition, len(readers)), map[int32]*partitionReader{}
	for i, r := range readers {
		_, end := s.wantedAround(r)
		parts[i], asked[r.Partition] = consume.FetchPartition{
			Partition: r.Partition,
			Offset:    s.fetchOffset(r),
			BytesMax:  r.bytes,
			End:       end,
		}, r
	}
	fetching, cancel := context.WithTimeout(ctx, remoteReadTimeout)
	defer cancel()
	answers, err := t.fetch(fetching, parts)
	if err != nil {
		for _, r := range s.readers {
			if r.Leader == readers[0].Leader && s.needsFetch(r) {
				r.Err = normalizeLeaderError(err)
			}
		}
		return
	}
	if s.Backward {
		t.fillWindows(fetching, answers, asked)
	}
	s.decoder = recordbatch.NewDecoder(BatchBytesMax)
	defer func() { s.decoder = nil }() // free the buffer together with the slot in fetchSlots
	before := s.bytes
	for i := range answers {
		if r := asked[answers[i].Partition]; r != nil && (!s.moved || s.bytes < s.Bytes) {
			s.scanResponse(ctx, r, &answers[i])
		}
	}
	for _, r := range readers {
		switch {
		case s.bytes > before:
			r.waiting = time.Time{}
		case r.waiting.IsZero():
			r.waiting = time.Now()
		case time.Since(r.waiting) > remoteReadTimeout && r.Err == nil:
			r.Err = client.KafkaErrorf(kerr.RequestTimedOut,
				"no records came within %s; try again, or see `strandline tier status`", remoteReadTimeout)
		}
	}
}

func (s *scanner) fetchOffset(r *partitionReader) int64 {
	if s.Backward {
		from, _ := s.wantedAround(r)
		return max(from, r.at-r.window)
	}
	return r.at
}

// add puts the next record of r into the page. The caller has checked that it has room.
func (s *scanner) add(r *partitionReader, record Record) {
	record.Partition = r.Partition
	i := len(s.found)
	for i > 0 && s.precedes(r, &s.found[i-1]) {
		i--
	}
	s.found = slices.Insert(s.found, i, rankedRecord{record, r.rank, r})
	s.trim(s.Count)
}

// trim keeps the first count records found, and leaves the rest for the next page.
func (s *scanner) trim(count int) {
	for len(s.found) > count {
		last := s.found[len(s.found)-1]
		s.deferToNextPage(last.reader, last.Offset, last.Last)
		s.found = s.found[:len(s.found)-1]
	}
}

// deferToNextPage stops reading r for this page, and leaves the offsets first to last for the next page.
func (s *scanner) deferToNextPage(r *partitionReader, first, last int64) {
	r.dropped, r.at = true, first
	if s.Backward {
		r.at = last + 1
	}
}

func (s *scanner) page(count int) Page {
	p := Page{Bytes: s.bytes}
	unfinished := slices.ContainsFunc(s.readers, s.needsFetch)
	hasMore := len(s.found) > count
	s.trim(count)
	for _, f := range s.found {
		p.Records = append(p.Records, f.Record)
	}
	for _, r := range s.readers {
		p.From, p.To = append(p.From, r.from), append(p.To, r.at)
		passed := s.sortKeyForDirection(r.at - r.from)
		p.Passed += passed
		switch {
		case r.Err == nil:
			p.Ahead += s.offsetsLeft(r)
			p.Behind += r.End - r.Start - passed - s.offsetsLeft(r)
		case r.located:
			p.Failed, p.Unread = append(p.Failed, r.Log), p.Unread+s.offsetsLeft(r)
		default:
			p.Failed, p.Uncounted = append(p.Failed, r.Log), true
		}
	}
	switch {
	case p.Ahead == 0:
	case unfinished && s.bytes >= s.Bytes:
		p.Ending = OutOfBytes
	case hasMore:
		p.Ending = PageFull
	default:
		p.Ending = OutOfTime
	}
	return p
}
