package segment

import (
	"testing"

	"github.com/stretchr/testify/require"

	"strandline/broker/storage/recordbatch"
	"strandline/broker/storage/retention"
)

func TestASegmentNotesItsOldestTimestamp(t *testing.T) {
	const early = retention.EarliestTimestamp
	s := newSegment(Location{}, 0)
	publish := func(o recordbatch.Options, timestamp int64) int64 {
		o.BaseOffset = s.Next()
		batch := recordbatch.NewBuilder(o)
		batch.Add(timestamp, nil, nil)
		s.PublishBatches(batch.Build(), 4096, s.Info().Modified, 0)
		return s.Info().OldestPublished
	}
	require.Zero(t, publish(recordbatch.Options{}, early-1), "a timestamp in seconds tells no age")
	require.EqualValues(t, early+9, publish(recordbatch.Options{}, early+9))
	require.EqualValues(t, early+5, publish(recordbatch.Options{}, early+5))
	require.EqualValues(t, early+5, publish(recordbatch.Options{}, early+7))
	require.EqualValues(t, early+5, publish(recordbatch.Options{LogAppendTime: true, AppendTimestamp: early + 8}, early))
	s.NoteLowestTimestamp(1, early+2)
	require.EqualValues(t, early+2, s.Info().OldestPublished)
}

func TestASegmentIsDatedUntilAnAppendHidesItsOldestRecord(t *testing.T) {
	const early = retention.EarliestTimestamp
	for name, hide := range map[string]func(*Segment, int){
		"it is not noted":      func(*Segment, int) {},
		"a record has no time": func(s *Segment, bytes int) { s.NoteLowestTimestamp(bytes, -1) },
	} {
		s := newSegment(Location{}, 0)
		publish := func() (bytes int) {
			builder := recordbatch.NewBuilder(recordbatch.Options{BaseOffset: s.Next()})
			builder.Add(early, nil, nil)
			batch := builder.Build()
			s.PublishBatches(batch, 4096, s.Info().Modified, 0)
			return len(batch)
		}
		s.NoteLowestTimestamp(publish(), early)
		hide(s, publish())
		s.NoteLowestTimestamp(publish(), early)
		require.EqualValues(t, 1, s.Info().DatedEnd, name)
	}
}
