package progress

import (
	"fmt"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"
)

func TestProgressBar(t *testing.T) {
	for name, c := range map[string]struct {
		columns int
		total   int64
		lasts   time.Duration
		want    string
	}{
		"known total": {
			80, 4 << 20, 1100 * time.Millisecond, "[=====               ]  25% 3 records, 1.0 MiB, 1.0 MiB/s, 3s left",
		},
		"unknown total": {80, 0, 1100 * time.Millisecond, "3 records, 1.0 MiB, 1.0 MiB/s"},
		"narrow":        {10, 0, 1100 * time.Millisecond, "3 records"},
		"short job":     {80, 0, 900 * time.Millisecond, ""},
		"no terminal":   {0, 0, time.Minute, ""},
	} {
		synctest.Test(t, func(t *testing.T) {
			var out strings.Builder
			bar := New(&out, c.columns, "record", c.total)
			bar.Add(3, 1<<20)
			<-time.After(c.lasts)
			fmt.Fprintln(bar, "a note")
			bar.Stop()
			bar.Stop()
			if c.want != "" {
				c.want = eraseLine + c.want + eraseLine
			}
			require.Equal(t, c.want+"a note\n", out.String(), name)
		})
	}
}

func TestTheBarKeepsOutOfRecords(t *testing.T) {
	const drawn = eraseLine + "0 records"
	for name, c := range map[string]struct {
		piped        bool
		record, want string
	}{
		"whole line":      {false, "a\n", drawn + eraseLine + "a\n" + drawn + eraseLine},
		"unfinished line": {false, "a", drawn + eraseLine + "a"},
		"pipe":            {true, "a\n", drawn + eraseLine + "a\n"},
	} {
		synctest.Test(t, func(t *testing.T) {
			var terminal strings.Builder
			bar := New(&terminal, 10, "record", 0)
			time.Sleep(progressDelay + progressInterval/2)
			fmt.Fprint(recordWriter{bar: bar, out: &terminal, piped: c.piped}, c.record)
			time.Sleep(progressInterval)
			bar.Stop()
			require.Equal(t, c.want, terminal.String(), name)
		})
	}
}
