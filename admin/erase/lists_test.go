package erase

import (
	"strings"
	"testing"

	"github.com/stretchr/testify/require"
	"golang.org/x/text/encoding/unicode"

	"strandline/admin/report"
	"strandline/internal/cluster"
	"strandline/tiering/erasure"
)

func TestParseKeys(t *testing.T) {
	keys, lines, err := ParseKeys("a\n\nb c\n \n")
	require.NoError(t, err)
	require.Equal(t, []string{"a", "b c"}, keys)
	require.Equal(t, []int{1, 3}, lines)
	_, _, err = ParseKeys("a\nsecret \n")
	require.ErrorContains(t, err, "line 2")
	require.NotContains(t, err.Error(), "secret")
	_, _, err = ParseKeys("\n")
	require.ErrorContains(t, err, "no key")
}

func TestReadRecordsAsPeopleSaveThem(t *testing.T) {
	const a, b = `{"partition":0,"offset":0,"timestamp":-1,"value":"ü"}`, `{"partition":2,"offset":5,"timestamp":9}`
	utf16, err := unicode.UTF16(unicode.LittleEndian, unicode.UseBOM).NewEncoder().String(a + "\r\n" + b + "\r\n")
	require.NoError(t, err)
	for _, text := range []string{a + "\n" + b, "\uFEFF" + a + "\r\n\r\n\uFEFF" + b + "\r\n\x1a", utf16} {
		records, err := ReadRecords(strings.NewReader(text))
		require.NoError(t, err)
		require.Equal(t, []report.RecordID{{Timestamp: -1}, {Partition: 2, Offset: 5, Timestamp: 9}}, records)
	}
	for _, damaged := range []string{b[:len(b)-2], "]" + b, "null", `{"partition":0,"offset":1}`, "[" + b + "]", "0 5 9"} {
		_, err := ReadRecords(strings.NewReader(a + "\n" + damaged))
		require.ErrorContains(t, err, "record 2", damaged)
	}
}

func TestSortByPartition(t *testing.T) {
	all, err := sortByPartition([]report.RecordID{{Offset: 7}, {Offset: 3}, {Offset: 7}}, 2)
	require.NoError(t, err)
	require.Equal(t, [][]erasure.Record{{{Offset: 3}, {Offset: 7}}, nil}, all)
	for _, bad := range []report.RecordID{{Partition: 2}, {Partition: -1}, {Offset: -1}, {Offset: 7, Timestamp: 1}} {
		_, err := sortByPartition([]report.RecordID{{Offset: 7}, bad}, 2)
		require.ErrorAs(t, err, new(erasure.Refusal))
	}
}

func TestCheckLogEnds(t *testing.T) {
	check := func(last cluster.Offset, log report.PartitionState) (string, error) {
		return checkLogEnds([][]erasure.Record{nil, {{}, {Offset: last}}}, []report.PartitionState{{Offline: "down"}, log})
	}
	log := report.PartitionState{HighWatermark: 10, LogEndOffset: 11}
	for last, warns := range map[cluster.Offset]bool{8: false, 9: true, 10: true} {
		warning, err := check(last, log)
		require.NoError(t, err)
		require.Equal(t, warns, warning != "", last)
	}
	_, err := check(11, log)
	require.ErrorAs(t, err, new(erasure.Refusal))
	log.Offline = "down"
	_, err = check(8, log)
	require.ErrorContains(t, err, "no leader")
	require.NotErrorAs(t, err, new(erasure.Refusal))
}
