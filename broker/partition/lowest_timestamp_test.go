package partition

import (
	"testing"

	"github.com/stretchr/testify/require"

	"strandline/broker/storage/recordbatch"
	"strandline/broker/storage/segment"
	"strandline/metadata/config"
)

func TestASealedSegmentKnowsTheLowestTimestampThatItsLeaderSaw(t *testing.T) {
	for name, c := range map[string]struct {
		change func(*config.Topic)
		origin AppendOrigin // of the second append
		known  bool
	}{
		"as produced":   {func(*config.Topic) {}, FromClient, true},
		"recompressed":  {func(s *config.Topic) { s.CompressionType = "snappy" }, FromClient, true},
		"append time":   {func(s *config.Topic) { s.TimestampType = config.LogAppendTime }, FromClient, true},
		"not validated": {func(*config.Topic) {}, FromCoordinator, false},
	} {
		t.Run(name, func(t *testing.T) {
			settings := testSettings()
			c.change(&settings)
			f := leadAlone(t, settings)
			now := f.p.cfg.Now().UnixMilli()
			for i, age := range []int64{5, 9, 7} {
				b := recordbatch.NewBuilder(recordbatch.Options{})
				b.Add(now, nil, nil)
				b.Add(now-age, nil, nil)
				req := AppendRequest{Records: b.Build(), CurrentLeaderEpoch: -1, RequiredAcks: 1, Origin: FromClient}
				if i == 1 {
					req.Origin = c.origin
				}
				_, _, err := f.p.Append(req)
				require.NoError(t, err)
			}
			_, err := f.p.log.Roll()
			require.NoError(t, err)
			view, err := f.p.log.raw().Sealed(0)
			require.NoError(t, err)
			defer view.Release()
			if !c.known {
				require.Less(t, view.Lowest.Bytes, view.Bytes)
				return
			}
			want := segment.LowestTimestamp{Bytes: view.Bytes, Millis: now - 9}
			if settings.TimestampType == config.LogAppendTime {
				want.Millis = now
			}
			require.Equal(t, want, view.Lowest)
		})
	}
}
