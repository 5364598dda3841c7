package archive

import (
	"bytes"
	"io"
	"testing"

	"github.com/stretchr/testify/require"

	"strandline/broker/storage/recordbatch"
)

// After errNoBatch, the next object covers the rest of the segment without its records.
func TestOnlyASoundSegmentCanHaveNoMoreBatches(t *testing.T) {
	b := recordbatch.NewBuilder(recordbatch.Options{})
	b.Add(1, nil, nil)
	file := []byte(b.Build())
	size := int64(len(file))
	_, err := batchPositionAtOffset(bytes.NewReader(file), size, 1)
	require.ErrorIs(t, err, errNoBatch)

	_, err = batchPositionAtOffset(bytes.NewReader(file), 2*size, 1)
	require.ErrorIs(t, err, io.EOF, "the file is cut short")

	_, err = batchPositionAtOffset(bytes.NewReader(make([]byte, size)), size, 1)
	require.ErrorIs(t, err, ErrOffsetGap)
	require.NotErrorIs(t, err, errNoBatch, "the file is zeroed")
}
