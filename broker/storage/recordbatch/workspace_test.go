package recordbatch

import (
	"bytes"
	"encoding/binary"
	"encoding/hex"
	"hash/crc32"
	"runtime"
	"slices"
	"testing"

	"github.com/stretchr/testify/require"
)

func TestGzipVerdicts(t *testing.T) {
	member := func(flags byte, fields, stream, content string) []byte {
		m := slices.Concat([]byte(gzipMagic), []byte{flags, 0, 0, 0, 0, 0, 0}, []byte(fields+stream))
		return binary.LittleEndian.AppendUint64(m, uint64(len(content))<<32|uint64(crc32.ChecksumIEEE([]byte(content))))
	}
	const stored = "\x01\x01\x00\xfe\xffa" // a last block that holds "a" uncompressed
	good, full := member(0, "", stored, "a"), string(make([]byte, workspaceBytesMin))
	// The second member has a match but no distance codes. Its checksum fits the first one's codes.
	stale, err := hex.DecodeString(
		"1f8b08000000000000ff7cc8410a0020144241f559c4bfff8183d6ad670af5914899b195ec34c22bbf04ebe1020000ffffc2e430b0b1b23133323130e01707040000ffff77023cc172000000" +
			"1f8b08000000000000ff6cc8410a0020144241f559c4bfff8183d6ad670af5914899b195ec34c22bbf04ebe1020000ffffc2e430b0b1b23133323130e01707040000fffffd97c66a74000000",
	)
	require.NoError(t, err)
	for name, c := range map[string]struct {
		payload   []byte
		want      string
		irregular bool
		err       error
	}{
		"a stored block": {payload: good, want: "a"},
		"fixed codes":    {payload: member(0, "", "\x4b\x04\x00", "a"), want: "a"},
		"many empty blocks": {
			payload: member(0, "", string(bytes.Repeat([]byte("\x00\x00\x00\xff\xff"), 500))+stored, "a"), want: "a",
		},
		"a long name": {
			payload: member(gzipFlagName, string(bytes.Repeat([]byte("n"), 600))+"\x00", stored, "a"), want: "a",
		},
		"a reserved flag":        {payload: member(0x20, "", stored, "a"), want: "a", irregular: true},
		"two members":            {payload: slices.Concat(good, good), want: "aa", irregular: true},
		"bytes after the member": {payload: slices.Concat(good, []byte("junk")), want: "a", irregular: true},
		"exactly the limit":      {payload: Gzip.Compress(nil, []byte(full)), want: full},
		"the limit, then nothing": {
			payload: append(Gzip.Compress(nil, []byte(full)), member(0, "", "\x03\x00", "")...), want: full, irregular: true,
		},
		"a byte over the limit":     {payload: Gzip.Compress(nil, []byte(full+"a")), err: ErrTooLarge},
		"a member over the limit":   {payload: append(Gzip.Compress(nil, []byte(full)), good...), err: ErrTooLarge},
		"a wrong header checksum":   {payload: member(gzipFlagChecksum, "\x00\x00", stored, "a"), err: errGzipHeader},
		"a wrong checksum":          {payload: member(0, "", stored, "b"), err: errGzipTrailer},
		"a cut trailer":             {payload: good[:len(good)-1], err: errGzipTrailer},
		"a cut stream":              {payload: good[:gzipHeaderBytes+3], err: errGzipStream},
		"a cut second member":       {payload: slices.Concat(good, good[:gzipHeaderBytes]), err: errGzipStream},
		"a reserved block type":     {payload: member(0, "", "\x07", ""), err: errGzipStream},
		"a wrong stored length":     {payload: member(0, "", "\x01\x01\x00\xff\xffa", "a"), err: errGzipStream},
		"a match without codes":     {payload: stale, err: errGzipStream},
		"a match before the output": {payload: member(0, "", "\x03\x02\x00", "\x00\x00\x00"), err: errGzipStream},
	} {
		got, irregular, err := new(workspace).records(withPayload(batchAt(None, nil, 1), Gzip, c.payload),
			workspaceBytesMin)
		require.ErrorIs(t, err, c.err, name)
		require.True(t, c.want == string(got), name)
		require.Equal(t, c.irregular, irregular, name)
	}
}

func TestBombFillsNoMoreThanTheWorkspace(t *testing.T) {
	const limit = 4 * workspaceBytesMin
	for _, codec := range compressing {
		bomb := batchAt(codec, make([]byte, 16*limit), 1)
		var before, after runtime.MemStats
		runtime.ReadMemStats(&before)
		_, _, err := new(workspace).records(bomb, limit)
		runtime.ReadMemStats(&after)
		require.ErrorIs(t, err, ErrTooLarge, codec)
		require.Less(t, after.TotalAlloc-before.TotalAlloc, uint64(4*limit), codec)
	}
}
