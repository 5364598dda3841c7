package archive

import (
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"strandline/broker/storage/locallog"
	"strandline/internal/cluster"
	"strandline/metadata/catalog"
	"strandline/metadata/config"
)

func TestCopyLag(t *testing.T) {
	now := time.UnixMilli(1_000_000)
	segment := locallog.SegmentInfo{
		Base:         0,
		Next:         10,
		Bytes:        100,
		Sealed:       true,
		MaxTimestamp: now.Add(-time.Minute).UnixMilli(),
		Modified:     now.Add(-30 * time.Second),
	}
	lagging := func(lag time.Duration, bytes int64) config.Topic {
		return config.Topic{
			Tiered:              true,
			RetentionTime:       config.Forever,
			RetentionBytes:      config.Unlimited,
			LocalRetentionTime:  config.Forever,
			LocalRetentionBytes: config.Unlimited,
			TierCopyLag:         lag,
			TierCopyLagBytes:    bytes,
		}
	}
	local := lagging(config.Forever, -1)
	local.LocalRetentionTime = 50 * time.Second
	localBytes := lagging(config.Forever, -1)
	localBytes.LocalRetentionBytes = 200
	disabled := lagging(0, -1)
	disabled.TierCopyDisabled = true
	for name, c := range map[string]struct {
		settings config.Topic
		tail     int64
		want     uploadAction
	}{
		"none":                              {lagging(0, -1), 0, actionUpload},
		"by time, passed":                   {lagging(50*time.Second, -1), 0, actionUpload},
		"by time, not yet":                  {lagging(70*time.Second, -1), 1000, actionNone},
		"by bytes, passed":                  {lagging(config.Forever, 200), 200, actionUpload},
		"by bytes, not yet":                 {lagging(config.Forever, 200), 199, actionNone},
		"bytes come first":                  {lagging(time.Hour, 200), 200, actionUpload},
		"time comes first":                  {lagging(time.Minute, 1<<40), 0, actionUpload},
		"neither counts":                    {lagging(config.Forever, -1), 1 << 40, actionNone},
		"local retention by time, anyway":   {local, 0, actionUpload},
		"local retention by bytes, anyway":  {localBytes, 200, actionUpload},
		"local retention by bytes, not yet": {localBytes, 199, actionNone},
		"disabled":                          {disabled, 0, actionNone},
	} {
		got := nextAction(uploadState{
			now:        now,
			expiryNow:  now,
			settings:   c.settings,
			archivable: []locallog.SegmentInfo{segment},
			tailBytes:  c.tail,
		})
		require.Equal(t, c.want, got, name)
	}
}

func TestABacklogIsWhatIsDue(t *testing.T) {
	segment := func(base cluster.Offset) locallog.SegmentInfo {
		return locallog.SegmentInfo{Base: base, Next: base + 1, Bytes: backlogBytes}
	}
	s := uploadState{now: time.UnixMilli(0), archivable: []locallog.SegmentInfo{segment(0), segment(1), segment(2)}}
	require.True(t, s.hasBacklogAfter(segment(0), 2*backlogBytes))
	require.False(t, s.hasBacklogAfter(segment(1), backlogBytes))
	s.settings = config.EffectiveTopic(config.Layers{Topic: map[string]string{"remote.copy.lag.ms": "60000"}})
	require.False(t, s.hasBacklogAfter(segment(0), 2*backlogBytes), "the later segments wait on purpose")
}

// An import discards every object of the partition.
func TestWhenAnImportBegins(t *testing.T) {
	emptyTier := func(s *uploadState) { s.summary = catalog.Summary{LogStart: 5, RemoteEnd: 5} }
	importing := func(epoch cluster.LeaderEpoch) func(*uploadState) {
		return func(s *uploadState) { s.summary.ImportEnd, s.summary.ImportEpoch = 20, epoch }
	}
	lacksHead := func(s *uploadState) { s.localStart = 6 }
	outgrown := func(s *uploadState) { s.summary.Floor, s.wholeLog = 6, true }
	type changes []func(*uploadState)
	for name, c := range map[string]struct {
		changes changes
		want    uploadAction
	}{
		"tombstones are gone":           {nil, actionBeginImport},
		"an object was rewritten":       {changes{func(s *uploadState) { s.summary.Floor = 6 }}, actionNone},
		"a whole log outgrew them":      {changes{outgrown}, actionReplaceBackup},
		"they have its tombstones":      {changes{outgrown, func(s *uploadState) { s.tombstonesBelow = 10 }}, actionNone},
		"a whole follower":              {changes{outgrown, func(s *uploadState) { s.leading = false }}, actionNone},
		"it replaces them already":      {changes{outgrown, importing(2)}, actionNone},
		"the rewritten ones expired":    {changes{func(s *uploadState) { s.summary.Floor = 5 }}, actionBeginImport},
		"a follower":                    {changes{func(s *uploadState) { s.leading = false }}, actionNone},
		"only the tier has the head":    {changes{lacksHead}, actionNone},
		"the tombstones were deleted":   {changes{func(s *uploadState) { s.logStart = 20 }}, actionNone},
		"the catalog starts too early":  {changes{func(s *uploadState) { s.logStart = 6 }}, actionSetLogStart},
		"an empty tier":                 {changes{emptyTier}, actionBeginImport},
		"an empty tier, and no head":    {changes{emptyTier, lacksHead}, actionNone},
		"it has begun":                  {changes{importing(2)}, actionNone},
		"an earlier leader began it":    {changes{importing(1)}, actionBeginImport},
		"it is due, but has no head":    {changes{importing(1), lacksHead}, actionRefuseImport},
		"the catalog starts after them": {changes{func(s *uploadState) { s.summary.LogStart = 20 }}, actionNone},
	} {
		s := uploadState{
			settings:        config.Topic{Tiered: true},
			summary:         catalog.Summary{LogStart: 5, RemoteEnd: 10, LiveCount: 1},
			leading:         true,
			epoch:           2,
			logStart:        5,
			localStart:      5,
			compactedBelow:  20,
			tombstonesBelow: 20,
		}
		for _, change := range c.changes {
			change(&s)
		}
		require.Equal(t, c.want, nextAction(s), name)
	}
}

func TestUrgentRecordsAreUploadedDespiteTheirExpiry(t *testing.T) {
	s := expiringUpload(t0)
	s.urgentBelow = 10
	require.Equal(t, actionNone, nextAction(s))
	s.urgentBelow = 11
	require.Equal(t, actionUpload, nextAction(s))
}

func TestRetentionSkipsNoUploadOfATopicThatIsOnlyCompacted(t *testing.T) {
	s := expiringUpload(t0)
	s.settings.CleanupPolicy = config.CleanupCompact
	require.Equal(t, actionUpload, nextAction(s))
}

func TestATopicWithoutATierIsNeverImported(t *testing.T) {
	s := uploadState{leading: true, compactedBelow: 10}
	require.Equal(t, actionNone, nextAction(s))
	s.settings.Tiered = true
	require.Equal(t, actionBeginImport, nextAction(s))
}

func TestAnUploadThatAnErasureWaitsForIsNotPaced(t *testing.T) {
	s := uploadState{
		settings:   config.Topic{Tiered: true, TierCompacted: true, MaxCompactionLag: config.Forever},
		archivable: []locallog.SegmentInfo{{Next: 10, Bytes: 1 << 30}},
	}
	require.True(t, s.isUnhurried())
	s.settings.MaxCompactionLag = 24 * time.Hour
	require.False(t, s.isUnhurried())
}
