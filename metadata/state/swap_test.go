package state_test

import (
	"sync"
	"sync/atomic"
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"strandline/internal/cluster"
	"strandline/internal/disk/disktest"
	"strandline/metadata/catalog"
	"strandline/metadata/command"
	"strandline/metadata/image"
)

// Every swap merges the first two segments, so each output takes the key of an input.
func TestReadersSeeASwapWholeOrNotAtAll(t *testing.T) {
	const count = 200
	fs := disktest.NewCrash(1)
	s := open(t, fs)
	a := begin(t, s)
	a.apply(t, s, append(image.Empty().BaseLevelRecords(), newTopic(1, 1)...)...)
	tp := cluster.TopicPartition{Topic: topicID(1)}
	for n := range count {
		a.apply(t, s, started(tp, n, cluster.Offset(n), cluster.Offset(n+1)), published(tp, n, int64(n)))
	}

	var done atomic.Bool
	var reading sync.WaitGroup
	reading.Go(func() {
		for !done.Load() {
			sum, segments, err := s.Snapshot(tp, 0)
			assert.NoError(t, err)
			var first catalog.Segment
			live := int64(0)
			for _, seg := range segments {
				if seg.State == catalog.Live {
					if live++; live == 1 {
						first = seg
					}
				}
			}
			assert.Equal(t, []int64{sum.LiveCount, sum.Generation}, []int64{live, first.Generation})
			found, ok, err := s.Find(tp, first.ID)
			assert.True(t, err == nil && ok && found.ID == first.ID, "by id")
			at := min(first.End, count-1)
			found, ok, err = s.FindTimestamp(tp, int64(at), 0)
			assert.True(t, err == nil && ok && found.Base <= at && at < found.End, "by time")
		}
	})
	for n, merged := 1, 0; n < count; n, merged = n+1, count+n {
		intent := started(tp, count+n, 0, cluster.Offset(n+1)).Event.(catalog.StartedEvent)
		object := published(tp, n, int64(n)).Event.(catalog.PublishedEvent).Object
		intent.Rewrite, object.Rewritten = true, true
		a.apply(t, s, command.SegmentChanged{Partition: tp, Event: intent}, command.SegmentChanged{
			Partition: tp,
			Event: catalog.SwappedEvent{
				Inputs: []cluster.SegmentID{segmentID(merged), segmentID(n)},
				Output: intent.Span.ID,
				Object: object,
			},
		})
	}
	done.Store(true)
	reading.Wait()

	last, ok, err := s.FindOffset(tp, 0)
	require.NoError(t, err)
	require.True(t, ok && last.End == count && last.Generation == count-1, "%+v", last)
	before := contents(t, s)
	require.NoError(t, s.Close())
	s = open(t, fs)
	require.Equal(t, before, contents(t, s))
	require.NoError(t, s.Close())
}

// T8. The reader always asks for the segment that expires next, as a consumer at the log start does.
func TestAnExpiredSegmentIsMissedOnlyBelowTheLogStart(t *testing.T) {
	const count = 2000
	s := open(t, disktest.NewCrash(1))
	a := begin(t, s)
	a.apply(t, s, newTopic(1, 1)...)
	tp := cluster.TopicPartition{Topic: topicID(1)}
	for n := range count {
		a.apply(t, s, started(tp, n, cluster.Offset(n), cluster.Offset(n+1)), published(tp, n, int64(n)))
	}

	var done atomic.Bool
	var reading sync.WaitGroup
	reading.Go(func() {
		for at := cluster.Offset(0); !done.Load(); {
			_, ok, err := s.FindOffset(tp, at)
			sum, _ := s.Summary(tp)
			if !assert.NoError(t, err) || !assert.True(t, ok || at < sum.LogStart, "offset %d", at) {
				return
			}
			at = sum.LogStart
		}
	})
	for start := cluster.Offset(1); start < count; start++ {
		a.apply(t, s, command.SegmentChanged{Partition: tp, Event: catalog.LogStartEvent{Offset: start, BatchBase: start}})
	}
	done.Store(true)
	reading.Wait()
	require.NoError(t, s.Close())
}
