package server

import (
	"fmt"
	"log/slog"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"

	"strandline/broker/wire"
)

func TestALongWaitForMemoryNamesTheSlowestHolder(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		log := make(logLines, 100)
		logger := slog.New(slog.NewTextHandler(log, nil))
		s, m := startMemory(t, Config{Handler: &script{}, RequestMemory: testMemory, Logger: logger})
		defer closeNow(t, s)
		slowest, other := padded(wire.KeyProduce, largeBytes+1), padded(wire.KeyProduce, largeBytes)
		ofAnotherClass := padded(wire.KeyProduce, testMemory)
		for _, frame := range [][]byte{ofAnotherClass, slowest, other, other, other} {
			sendFrom(m, 1, frame[:largeBytes])
			time.Sleep(100 * time.Millisecond)
		}
		sendFrom(m, 3, other)
		require.Empty(t, log)
		time.Sleep(longMemoryWait)
		synctest.Wait()
		require.Len(t, log, 1)
		const want = `WARN .* slowest_holder=pipe .*request_bytes=%d held_for=2.4s .*raise queued.max.request.bytes`
		require.Regexp(t, fmt.Sprintf(want, len(slowest)-4), <-log)
	})
}
