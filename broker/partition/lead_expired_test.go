package partition

import (
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"strandline/broker/storage/recordbatch"
	"strandline/internal/cluster"
	"strandline/internal/expiry/expirytest"
	"strandline/metadata/config"
)

func TestWhichBatchesArriveExpired(t *testing.T) {
	ago := func(d time.Duration) int64 { return startTime.Add(-d).UnixMilli() }
	old := []int64{ago(2 * time.Hour)}
	keep := func(*config.Topic) {}
	for name, c := range map[string]struct {
		change  func(*config.Topic)
		stamps  []int64
		expired bool
	}{
		"seconds":                {keep, []int64{startTime.Unix()}, false},
		"a backfill":             {keep, []int64{ago(3 * time.Hour), ago(time.Hour + time.Millisecond)}, true},
		"at the limit":           {keep, []int64{ago(time.Hour)}, false},
		"one record is young":    {keep, []int64{ago(0), ago(3 * time.Hour)}, false},
		"no timestamp":           {keep, []int64{-1}, false},
		"kept for ever":          {func(s *config.Topic) { s.RetentionTime = config.Forever }, old, false},
		"only compacted":         {func(s *config.Topic) { s.CleanupPolicy = config.CleanupCompact }, old, false},
		"stamped by the broker":  {func(s *config.Topic) { s.TimestampType = config.LogAppendTime }, old, false},
		"recompressed":           {func(s *config.Topic) { s.CompressionType = "snappy" }, old, true},
		"a retention of nothing": {func(s *config.Topic) { s.RetentionTime = 0 }, []int64{ago(time.Second)}, false},
	} {
		settings := testSettings()
		settings.RetentionTime = time.Hour
		c.change(&settings)
		f := leadAlone(t, settings)
		f.p.cfg.Expiry = expirytest.Clock(func() time.Time { return startTime })
		b := recordbatch.NewBuilder(recordbatch.Options{})
		for _, stamp := range c.stamps {
			b.Add(stamp, []byte("k"), nil)
		}
		var want ExpiredBatch
		if c.expired {
			want = ExpiredBatch{Timestamp: time.UnixMilli(c.stamps[len(c.stamps)-1]), Retention: time.Hour}
		}
		req := AppendRequest{Records: b.Build(), Origin: FromClient, CurrentLeaderEpoch: cluster.NoLeaderEpoch}
		prepared, err := f.p.Prepare(req)
		require.NoError(t, err, name)
		require.Equal(t, want, prepared.Expired, name)
		require.Equal(t, want, f.append(req.Records).Expired, name)

		req.Forwarded = &Forwarded{}
		require.Zero(t, f.p.findExpiredBatch(req, &settings), name)
		req.Forwarded = nil
		require.Zero(t, testing.AllocsPerRun(10, func() { f.p.findExpiredBatch(req, &settings) }), name)
	}
}
