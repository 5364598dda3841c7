package restore

import (
	"context"
	"errors"
	"net"
	"sync"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kgo"

	"strandline/admin/client"
	"strandline/broker/mirror"
	"strandline/broker/storage/recordbatch"
	"strandline/internal/cluster"
	"strandline/metadata/config"
	"strandline/metadata/request"
	"strandline/tiering/history"
	"strandline/tiering/recovery"
)

func TestAPlanSortsDeletedOffsetsAndRefusesLosses(t *testing.T) {
	topic := &recovery.PastTopic{Partitions: []history.PastPartition{{
		Start:    5,
		LogStart: 20,
		Later:    Ranges{{From: 10, To: 20}, {From: 30, To: 50}},
		Losses:   []error{errors.New("gone")},
	}}}
	p := newPlan(Request{}, topic, present{starts: map[int32]cluster.Offset{0: 40}}, true)
	require.Equal(t, "10-19,30-39", p.Partitions[0].Later.String())
	require.Equal(t, "5-9,20-29", p.Partitions[0].Missing.String())
	require.ErrorIs(t, p.Refusal(), ErrNothingToRestore)

	p = &Plan{Bytes: 1, Lost: p.Lost}
	require.ErrorContains(t, p.Refusal(), "--accept-loss")
	p.request.AcceptLoss = true
	require.NoError(t, p.Refusal())
}

func TestOnlyARestoreAsOfNowMayBeAMereCopyOfATrimmedTopic(t *testing.T) {
	topic := &recovery.PastTopic{Partitions: []history.PastPartition{{Start: 20, LogStart: 20}}}
	for _, asOfNow := range []bool{false, true} {
		p := newPlan(Request{AsOfNow: asOfNow}, topic, present{}, true)
		p.Bytes = 1
		require.Equal(t, asOfNow, p.Refusal() == nil)
	}
}

func TestEachUnfitSettingGetsItsCorrection(t *testing.T) {
	now := time.UnixMilli(1_800_000_000_000)
	p := &Plan{
		topic:   &recovery.PastTopic{Configs: config.AttachedConfigs(config.Layers{})},
		content: content{now.Add(-time.Hour).UnixMilli(), now.Add(time.Minute).UnixMilli(), 1 << 30},
	}
	fit := p.targetConfigs(true)
	require.Empty(t, p.corrections(fit, now))
	for key, value := range map[string]string{
		"retention.ms":                    "604800000",
		"retention.bytes":                 "0",
		"message.timestamp.type":          "LogAppendTime",
		"message.timestamp.before.max.ms": "3600000",
		"message.timestamp.after.max.ms":  "59999",
		"compression.type":                "uncompressed",
		"max.message.bytes":               "1048587",
		"max.decompressed.message.bytes":  "1000",
		"segment.bytes":                   "1048576",
		"cleanup.policy":                  "compact,delete",
	} {
		configs := p.targetConfigs(true)
		configs[key] = value
		require.Equal(t, []string{key + "=" + fit[key]}, p.corrections(configs, now))
	}
}

func TestABatchAboveTheDecodersLimitIsRestored(t *testing.T) {
	const records = 9
	value := make([]byte, 1000)
	stored := recordbatch.NewBuilder(recordbatch.Options{Codec: recordbatch.Snappy})
	for range records {
		stored.Add(1, nil, value)
	}
	var sent int32
	b := &batcher{bytesMax: batchBytesMax, hugeBatch: new(sync.Mutex)}
	b.decoder.SetLimit(len(value)) // a batch above the default would take seconds
	b.send = func(batch recordbatch.Batch) error {
		sent += batch.RecordCount()
		return nil
	}
	require.NoError(t, b.add(stored.Build(), history.OffsetRange{From: records - 2, To: records}))
	require.NoError(t, b.flush())
	require.EqualValues(t, 2, sent)
	require.True(t, b.hugeBatch.TryLock())
}

func TestBatchesKeepTheirBoundSequenceAndTimestamps(t *testing.T) {
	stored := recordbatch.NewBuilder(recordbatch.Options{BaseOffset: 10})
	want := []int64{7, recordbatch.NoTimestamp, 1 << 60, 0, 5, 4}
	for _, timestamp := range want {
		stored.Add(timestamp, []byte("k"), make([]byte, 100))
	}
	stored.Add(9, nil, nil)
	var got []int64
	b := &batcher{bytesMax: 400, keysRequired: true, acceptLoss: true}
	b.send = func(batch recordbatch.Batch) error {
		require.LessOrEqual(t, batch.Bytes(), b.bytesMax)
		require.EqualValues(t, len(got), batch.BaseSequence())
		for r, err := range new(recordbatch.Decoder).Records(batch) {
			require.NoError(t, err)
			got = append(got, r.Timestamp)
		}
		return nil
	}
	require.NoError(t, b.add(stored.Build(), history.OffsetRange{From: 11, To: 99}))
	require.NoError(t, b.flush())
	require.Equal(t, want[1:], got)
	require.EqualValues(t, 1, b.skipped)

	b.acceptLoss = false
	err := b.add(stored.Build(), history.OffsetRange{From: 16, To: 99})
	require.ErrorIs(t, err, errKeyless)
	require.Regexp(t, "a target with --config cleanup.policy=delete.*--accept-loss", err.Error())
}

func TestUndecodableRecordsAreSkippedOnlyAsAnAcceptedLoss(t *testing.T) {
	builder := recordbatch.NewBuilder(recordbatch.Options{BaseOffset: 10})
	builder.Add(1, nil, []byte("value"))
	stored := builder.Build()
	const firstRecordLength = 61 // its position, behind the batch's header
	stored[firstRecordLength] = 0x7e
	b := &batcher{bytesMax: 400}
	err := b.add(stored, history.OffsetRange{To: 99})
	require.Regexp(t, "^offset 10 cannot be restored: .*; --accept-loss skips such records$", err)
	require.Zero(t, b.skipped)

	b.acceptLoss = true
	require.NoError(t, b.add(stored, history.OffsetRange{To: 99}))
	require.EqualValues(t, 1, b.skipped)
}

func TestAGapAmongTheReturningOffsetsIsALoss(t *testing.T) {
	p := &Plan{Bytes: 1, Partitions: []PlanPartition{{Returns: Ranges{{From: 100, To: 300}}}}}
	p.addGaps(mirror.Gaps{{First: 0, Last: 99, Offsets: 100}, {Partition: 1, First: 100, Last: 199, Offsets: 100}})
	require.NoError(t, p.Refusal())
	p.addGaps(mirror.Gaps{{First: 150, Last: 199, Offsets: 50}})
	require.ErrorContains(t, p.Refusal(), "--accept-loss")
	require.Contains(t, p.Lost[0], "150 to 199 of partition 0")
	p.addGaps(mirror.Gaps{{First: 300, Last: 309, Offsets: 10}, {First: 320, Last: 329, Offsets: 10}})
	require.Len(t, p.Lost, 2)
	require.Contains(t, p.Lost[1], "300 to 309 of partition 0", "a gap at the log's end")
}

func TestAGapOfAPartitionFromWhichNothingReturnsIsALoss(t *testing.T) {
	p := &Plan{}
	p.addPartition(0, history.PastPartition{Start: 12}, 12, 12)
	p.addGaps(mirror.Gaps{{First: 5, Last: 11, Offsets: 7}})
	require.Empty(t, p.Lost, "a trim had removed these offsets")
	p.addGaps(mirror.Gaps{{First: 12, Last: 12, Offsets: 1}})
	require.Len(t, p.Lost, 1)
}

func TestGapsComeFromTheClusterOrTheStoreOrCountAsUnknown(t *testing.T) {
	saved := recovery.PastTopic{
		Skipped: map[int32]request.SkippedOffsets{0: {Ranges: []request.OffsetRange{{From: 3, To: 9}}}},
	}
	stored, told := mirror.GapsOf(saved.Skipped), mirror.Gaps{{First: 20, Last: 29, Offsets: 10}}
	for name, c := range map[string]struct {
		topic recovery.PastTopic
		now   present
		want  mirror.Gaps
		lost  string
	}{
		"the cluster tells":           {topic: saved, now: present{gaps: told}, want: told},
		"the mirror has withdrawn it": {topic: saved, now: present{gaps: mirror.Gaps{}}, want: mirror.Gaps{}},
		"deleted":                     {topic: saved, now: present{deleted: true}, want: stored},
		"another cluster's store":     {topic: saved, want: stored},
		"the broker fails":            {topic: saved, now: present{gapsErr: errors.New("busy")}, want: stored, lost: "busy"},
		"deleted without a backup":    {topic: recovery.PastTopic{SkippedUnknown: true}, lost: "may have had gaps"},
		"alive without a backup":      {topic: recovery.PastTopic{SkippedUnknown: true}, now: present{gaps: told}, want: told},
		"an ordinary topic":           {now: present{deleted: true}},
	} {
		p := newPlan(Request{}, &c.topic, c.now, true)
		if c.lost == "" {
			require.Empty(t, p.Lost, name)
		} else {
			require.Len(t, p.Lost, 1, name)
			require.Contains(t, p.Lost[0], c.lost, name)
		}
		require.Equal(t, c.want, p.findGaps(c.now), name)
	}
}

func TestABrokerThatDoesNotTellTheGapsStopsARestore(t *testing.T) {
	kafka, err := kgo.NewClient(kgo.Dialer(func(context.Context, string, string) (net.Conn, error) {
		return nil, &net.OpError{Op: "dial", Err: errors.New("down")}
	}))
	require.NoError(t, err)
	defer kafka.Close()
	conn := &client.Connection{Client: kafka, Flags: &client.Flags{}}
	ctx, cancel := context.WithCancel(t.Context())
	cancel() // as after --timeout
	p := newPlan(Request{}, &recovery.PastTopic{Name: "t"}, askPresent(ctx, conn, "t"), true)
	p.Bytes = 1
	require.ErrorContains(t, p.Refusal(), "--accept-loss")
	require.Contains(t, p.Lost[0], "does not tell whether t has gaps")
}
