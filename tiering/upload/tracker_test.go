package upload

import (
	"bytes"
	"context"
	"errors"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"strandline/broker/storage/leaderepoch"
	"strandline/broker/storage/recordbatch"
	"strandline/internal/cluster"
	"strandline/metadata/request"
	"strandline/tiering/objstore"
	"strandline/tiering/segmentobject"
)

var errCutOff = errors.New("no answer")

// scriptedStore answers a Put with a function of its body.
type scriptedStore struct {
	objstore.Store
	put func(objstore.Body) error
}

func (s scriptedStore) Put(_ context.Context, _ string, b objstore.Body, _ objstore.PutOptions) (objstore.Info, error) {
	return objstore.Info{}, s.put(b)
}

func attempt(t *testing.T, tracker *Tracker, put func(objstore.Body) error) error {
	builder := recordbatch.NewBuilder(recordbatch.Options{})
	builder.Add(1, nil, []byte("v"))
	batch := builder.Build()
	object, err := segmentobject.Build(t.Context(), segmentobject.Source{
		TopicName: "t",
		Topic:     cluster.TopicID{1},
		Segment:   cluster.NewSegmentID(),
		End:       1,
		Created:   time.UnixMilli(1),
		Batches:   bytes.NewReader(batch),
		Bytes:     int64(len(batch)),
		Epochs:    []leaderepoch.Entry{{}},
	})
	require.NoError(t, err)
	return Put(t.Context(), scriptedStore{put: put}, "key", object, object.PutOptions(), time.Minute, tracker)
}

// readAllBut reads a body without its last bytes.
func readAllBut(b objstore.Body, left int64) error {
	_, err := b.ReadAt(make([]byte, b.Size()-left), 0)
	return err
}

func TestAnObjectIsAbsentOnlyIfNoAttemptHadItsLastByte(t *testing.T) {
	type try struct {
		unread int64
		err    error
	}
	for name, c := range map[string]struct {
		tries []try
		want  request.UploadOutcome
	}{
		"no attempt":         {nil, request.ObjectAbsent},
		"one byte short":     {[]try{{1, errCutOff}}, request.ObjectAbsent},
		"no answer":          {[]try{{0, errCutOff}}, request.ObjectMayArrive},
		"an earlier attempt": {[]try{{0, errCutOff}, {1, errCutOff}}, request.ObjectMayArrive},
		"parts remain":       {[]try{{1, objstore.ErrUploadNotAborted}}, request.ObjectMayArrive},
		"stored":             {[]try{{1, errCutOff}, {0, nil}}, request.ObjectStored},
	} {
		var tracker Tracker
		for _, try := range c.tries {
			err := attempt(t, &tracker, func(b objstore.Body) error {
				require.NoError(t, readAllBut(b, try.unread))
				return try.err
			})
			require.Equal(t, try.err, err, name)
		}
		require.Equal(t, c.want, tracker.Stop(), name)
	}
}

// net/http can read a body after its request has ended.
func TestAnAbsentObjectStaysAbsent(t *testing.T) {
	var tracker Tracker
	err := attempt(t, &tracker, func(b objstore.Body) error {
		require.Equal(t, request.ObjectAbsent, tracker.Stop())
		require.Error(t, readAllBut(b, 0))
		return errCutOff
	})
	require.ErrorIs(t, err, ErrStopped)
	require.Equal(t, request.ObjectAbsent, tracker.Stop())
}

func TestAnUploadThatHadItsLastByteMayFinishAfterStop(t *testing.T) {
	var tracker Tracker
	require.NoError(t, attempt(t, &tracker, func(b objstore.Body) error {
		require.NoError(t, readAllBut(b, 0)) // as for a checksum
		require.Equal(t, request.ObjectMayArrive, tracker.Stop())
		return readAllBut(b, 0)
	}))
	require.Equal(t, request.ObjectStored, tracker.Stop())
}
