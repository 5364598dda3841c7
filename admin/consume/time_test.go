package consume

import (
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"strandline/broker/storage/recordbatch"
)

func TestATimeStandsForARecordAndNotForAMarker(t *testing.T) {
	marker := recordbatch.NewMarkerBatch(recordbatch.Options{BaseOffset: 1, Producer: &recordbatch.Producer{ID: 1}},
		1000, recordbatch.Marker{Type: recordbatch.ControlCommit})
	records := recordbatch.NewBuilder(recordbatch.Options{BaseOffset: 2})
	records.Add(10, nil, []byte("v"))
	records.Add(20, nil, []byte("v"))
	log := []recordbatch.Batch{plainBatch(0), marker, records.Build()}
	for millis, want := range map[int64]map[int32]int64{1: {0: 0}, 10: {0: 2}, 11: {0: 3}, 20: {0: 3}, 21: {}} {
		search := timeSearch{millis: millis, offsets: map[int32]int64{}}
		for _, b := range log {
			if !search.visit(0, b) {
				break
			}
		}
		require.NoError(t, search.failed)
		require.Equal(t, want, search.offsets, millis)
	}
}

func TestARangeOfTimeHasItsStartAndNotItsEnd(t *testing.T) {
	decoded := func(millis int64) time.Time { return time.Unix(0, millis*1e6) } // as the client library does
	const microseconds = 1_798_621_200_000_000
	for millis, want := range map[int64][3]bool{
		-1:           {true, false, false},
		9:            {true, false, false},
		10:           {false, true, false},
		19:           {false, true, false},
		20:           {false, false, true},
		microseconds: {false, false, true},
	} {
		at := decoded(millis)
		got := [3]bool{Times{AllTimes.From, 10}.Has(at), Times{10, 20}.Has(at), Times{20, AllTimes.Until}.Has(at)}
		require.Equal(t, want, got, millis)
		require.True(t, AllTimes.Has(at), millis)
	}
}
