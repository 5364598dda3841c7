package configs

import (
	"io"
	"net/http"
	"strings"
	"sync"
	"sync/atomic"
	"testing"

	"github.com/stretchr/testify/require"

	"strandline/internal/disk"
	"strandline/internal/disk/disktest"
	"strandline/server/serve"
)

// diskHangs stops every call to the disk of a lone broker, which says so and then goes on.
func diskHangs(t *testing.T) {
	var hangs atomic.Bool
	thawed := make(chan struct{})
	thaw := sync.OnceFunc(func() { close(thawed) })
	fs := disktest.NewFault(disk.OS(), func(disktest.Op) error {
		if hangs.Load() {
			<-thawed
		}
		return nil
	})
	n := inProcess(t, serve.Config{FS: fs}, map[string]string{
		"disk.hang.timeout.ms": "1000",
		"admin.listeners":      "http://127.0.0.1:0",
	})
	defer thaw()
	topic := n.create(1)
	shows := func(path, text string) func() bool {
		return func() bool {
			resp, err := http.Get(n.Admin + path)
			require.NoError(t, err)
			defer resp.Body.Close()
			body, _ := io.ReadAll(resp.Body)
			return strings.Contains(string(body), text)
		}
	}
	hangs.Store(true)
	n.eventually("/readyz names the hang", shows("/readyz", "do not return"))
	n.eventually("a scrape shows it", shows("/metrics", `/logs"} 1`))
	thaw()
	n.eventually("the broker is ready again", shows("/readyz", `"ready":true`))
	codes(t, nil, n.commitOffset("g", topic, ""))
}
