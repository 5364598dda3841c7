package restore

import (
	"bytes"
	"slices"
	"testing"

	"github.com/stretchr/testify/require"

	"strandline/broker/storage/producerstate"
	"strandline/broker/storage/recordbatch"
	"strandline/internal/cluster"
	"strandline/metadata/request"
	"strandline/tiering/history"
	"strandline/tiering/manifest"
	"strandline/tiering/objstore"
	"strandline/tiering/objstore/mem"
	"strandline/tiering/segmentobject"
)

func TestOnlyCommittedRecordsAreRestored(t *testing.T) {
	at := func(offset cluster.Offset, id cluster.ProducerID) recordbatch.Options {
		return recordbatch.Options{BaseOffset: offset, Producer: &recordbatch.Producer{ID: id}, Transactional: true}
	}
	record := func(o recordbatch.Options, value string) recordbatch.Batch {
		b := recordbatch.NewBuilder(o)
		b.Add(1, nil, []byte(value))
		return b.Build()
	}
	batches := slices.Concat(
		record(at(0, 7), "aborted"),
		record(at(1, 8), "of another producer"),
		recordbatch.NewMarkerBatch(at(2, 7), 1, recordbatch.Marker{Type: recordbatch.ControlAbort}),
		record(at(3, 7), "of the next transaction"),
		record(at(4, 9), "aborted in a later object"),
	)
	object, err := segmentobject.Build(t.Context(), segmentobject.Source{
		TopicName: "t",
		Topic:     cluster.TopicID{1},
		End:       5,
		Batches:   bytes.NewReader(batches),
		Bytes:     int64(len(batches)),
		Aborted:   []producerstate.AbortedTxn{{ProducerID: 7, First: 0, Last: 2}, {ProducerID: 9, First: 4, Last: 6}},
	})
	require.NoError(t, err)
	segment := request.RestoredSegment{Object: object.Summary()}
	segment.Key = "0.seg"
	store := mem.New()
	_, err = store.Put(t.Context(), segment.Key, object, objstore.PutOptions{})
	require.NoError(t, err)

	var got []string
	b := &batcher{bytesMax: 1000}
	b.send = func(batch recordbatch.Batch) error {
		for r, err := range new(recordbatch.Decoder).Records(batch) {
			require.NoError(t, err)
			got = append(got, string(r.Value))
		}
		return nil
	}
	r := &run{Source: &Source{manifests: manifest.Writer{Store: store}}, progress: func(_, _ int64) {}}
	require.NoError(t, r.copyObject(t.Context(), b, segment, history.OffsetRange{To: 5}))
	require.NoError(t, b.flush())
	require.Equal(t, []string{"of another producer", "of the next transaction"}, got)
}

func TestANewTargetIsAdvisedBeforeADeletion(t *testing.T) {
	r := &run{plan: &Plan{Target: "t"}}
	require.NotContains(t, r.failure("interrupted").Error(), "delete", "the restore has not touched the target")
	r.began = true
	require.Regexp(t, "new name for --to.*delete the topic.*may be lost", r.failure("interrupted").Error())
	require.Regexp(t, "--to a new name.*If an interrupted restore.*delete it", usedTargetError("t").Error())
}
