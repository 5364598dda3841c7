package journal

import (
	"testing"
	"time"

	"github.com/stretchr/testify/assert"

	"strandline/broker/storage/locallog"
	"strandline/internal/cluster"
	"strandline/metadata/catalog"
	"strandline/metadata/config"
	"strandline/metadata/image"
	"strandline/metadata/request"
	"strandline/tiering/journalobject"
)

func TestUncoveredSetting(t *testing.T) {
	for want, keys := range map[string]map[string]string{
		"^$":                     {"cleanup.policy": "compact", "max.compaction.lag.ms": "7200001"},
		"not tiered":             {"remote.storage.enable": "false"},
		"remote.log.copy":        {"remote.log.copy.disable": "true"},
		"is -1":                  {"remote.copy.max.lag.ms": "-1"},
		"above an hour":          {"remote.copy.max.lag.ms": "3600001"},
		"^max.compaction.lag.ms": {"cleanup.policy": "compact", "max.compaction.lag.ms": "7200000"},
	} {
		if keys["remote.storage.enable"] == "" {
			keys["remote.storage.enable"] = "true"
		}
		assert.Regexp(t, want, uncoveredSetting(&image.Topic{}, config.EffectiveTopic(config.Layers{Topic: keys})))
	}
}

func TestNeedOf(t *testing.T) {
	piece, tiered := journalobject.Entry{Epoch: 2, Base: 10, End: 20}, &image.Topic{Tiered: true}
	assert.Equal(t, needless, needOf(piece, nil, nil))
	assert.Equal(t, needless, needOf(piece, &image.Topic{}, nil))
	assert.Equal(t, needed, needOf(piece, tiered, nil))
	for _, row := range []struct {
		start, end cluster.Offset
		epoch      cluster.LeaderEpoch
		want       need
	}{{0, 19, 2, needed}, {0, 20, 2, needless}, {0, 15, 3, needless}, {19, 19, 2, needed}, {20, 20, 2, trimmed}} {
		uploaded := &catalog.Summary{LogStart: row.start, RemoteEnd: row.end, LastEpoch: row.epoch, LiveCount: 1}
		assert.Equal(t, row.want, needOf(piece, tiered, uploaded), "%+v", row)
	}
}

func TestNextState(t *testing.T) {
	const absent, open, dropped = request.JournalAbsent, request.JournalOpen, request.JournalDropped
	for found, want := range map[survey]request.JournalState{
		{state: open, own: 1, hadNoOwn: true}:             open,
		{state: open, own: 1, mustErase: true}:            dropped,
		{state: open}:                                     open,
		{state: open, hadNoOwn: true}:                     absent,
		{state: open, hadNoOwn: true, writes: true}:       open,
		{state: open, hadNoOwn: true, others: 1}:          open,
		{state: dropped, own: 1, writes: true}:            dropped,
		{state: dropped, writes: true}:                    dropped,
		{state: dropped, hadNoOwn: true, writes: true}:    open,
		{state: dropped, hadNoOwn: true, mustErase: true}: absent,
	} {
		assert.Equal(t, want, found.nextState(), "%+v", found)
	}
}

func TestThePaceEndsInTimeEvenIfItsEstimateWasLow(t *testing.T) {
	assert.Equal(t, time.Second/16, spreadFor(1e6, interval))
	s := schedule{began: time.Unix(0, 0), spread: spreadFor(500e6, interval), bytes: 500e6}
	assert.Equal(t, time.Unix(1, 5e8), s.dueAt(250e6))
	assert.Equal(t, time.Unix(3, 0), s.dueAt(5000e6))
	assert.Equal(t, []int{1, 1, 2, 4}, []int{lanesFor(0), lanesFor(50e6), lanesFor(100e6), lanesFor(1e12)})
}

func TestLargeJobsComeLastAndNeglectedOnesFirst(t *testing.T) {
	of := func(bytes, since int64) job { return job{log: &log{}, bytes: bytes, since: time.Unix(since, 0)} }
	assert.Negative(t, compareJobs(of(objectBytes-1, 2), of(objectBytes, 1)))
	assert.Negative(t, compareJobs(of(2, 1), of(1, 2)))
	assert.Negative(t, compareJobs(of(9*objectBytes, 1), of(objectBytes, 2)))
}

func TestUploadedSegmentsShortenTheLag(t *testing.T) {
	g := newLedger(time.Unix(10, 0))
	l := &log{}
	l.HighWatermark = 9
	l.Segments = []locallog.SegmentInfo{
		{Next: 5, Created: time.Unix(1, 0)},
		{Base: 5, Next: 9, Created: time.Unix(40, 0)},
	}
	for range 2 {
		g.look(l)
		g.setCut(time.Unix(60, 0))
		assert.Equal(t, time.Unix(10, 0), g.completeUpTo())
	}
	l.RemoteEndOffset = 5
	g.look(l)
	assert.Equal(t, time.Unix(40, 0), g.completeUpTo())
}

func TestOnlyABusyBrokerTriesTheLinkAgainSoonAndOnlyOnce(t *testing.T) {
	now := time.Unix(0, 0)
	assert.Equal(t, now.Add(yieldMax), yielding{}.afterCancel(now, busyWriteRate-1).until)
	first := yielding{}.afterCancel(now, busyWriteRate)
	assert.Equal(t, now.Add(busyYieldMax), first.until)
	assert.Equal(t, first, first.afterCancel(now.Add(time.Second), busyWriteRate), "a PUT on an idle link is no try")
	assert.Equal(t, first.until.Add(yieldMax), first.afterCancel(first.until, busyWriteRate).until)
}
