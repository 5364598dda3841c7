package api

import (
	"log/slog"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"

	"strandline/broker/partition"
)

func TestExpiredRecordsAreLoggedOnceAnHourForEachTopic(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var log strings.Builder
		h := New(Config{Logger: slog.New(slog.NewTextHandler(&log, nil))})
		defer func() { require.NoError(t, h.Close()) }()
		p := &produceState{h: h, call: call{Conn: &Conn{Remote: "app:1"}}}
		logged := func(topic string, batch partition.ExpiredBatch) string {
			log.Reset()
			p.warnIfExpired(topic, batch)
			return log.String()
		}
		expired := partition.ExpiredBatch{Timestamp: time.UnixMilli(1_800_000_000), Retention: time.Hour}
		require.Empty(t, logged("a", partition.ExpiredBatch{}))
		require.Regexp(t,
			"level=WARN.* topic=a client=app:1 timestamp=1970-01-21T20:00:00Z .*LogAppendTime.*timestamp.before.max.ms",
			logged("a", expired))
		require.NotEmpty(t, logged("b", expired))
		time.Sleep(time.Hour - time.Second)
		require.Empty(t, logged("a", expired))
		time.Sleep(time.Second)
		require.NotEmpty(t, logged("a", expired))
	})
}
