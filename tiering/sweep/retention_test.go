package sweep_test

import (
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"

	"strandline/metadata/config"
)

// The uploaded segments are still on disk, and must count only once.
func TestRetentionBySizeIsExactToTheByte(t *testing.T) {
	for notUploaded := range 2 {
		synctest.Test(t, func(t *testing.T) {
			w := newUploaded(t, 4)
			r := w.replicas[0]
			require.NoError(t, w.a.Close())
			bytes := r.Segments()[3].Bytes
			for range notUploaded {
				bytes += r.AddSegment(3, 100).Bytes
			}
			r.ChangeSettings(func(s *config.Topic) { s.RetentionBytes = bytes + 1 })
			w.pass(time.Second)
			require.Len(t, w.live(r), 2)
			r.ChangeSettings(func(s *config.Topic) { s.RetentionBytes = bytes })
			w.pass(time.Second)
			require.Len(t, w.live(r), 1)
		})
	}
}
