//go:build steps

package serve

import (
	"os"
	"strconv"
	"strings"
	"sync/atomic"
)

// stepHook returns a hook that blocks forever at a named step, so that a crash test can kill the process there.
// STRANDLINE_STEP=name:n selects the n-th occurrence of the step; the hook creates the file STRANDLINE_STEP_FILE on
// reaching it. With name:n:after, occurrences count only once the file $STRANDLINE_STEP_FILE.after exists.
func stepHook() func(step string) {
	name, count, ok := strings.Cut(os.Getenv("STRANDLINE_STEP"), ":")
	if !ok {
		return nil
	}
	count, armed := strings.CutSuffix(count, ":after")
	n, err := strconv.ParseInt(count, 10, 64)
	if err != nil {
		panic("STRANDLINE_STEP: want name:count")
	}
	file := os.Getenv("STRANDLINE_STEP_FILE")
	var seen atomic.Int64
	return func(step string) {
		if step != name {
			return
		}
		if armed {
			if _, err := os.Stat(file + ".after"); err != nil {
				return
			}
		}
		if seen.Add(1) != n {
			return
		}
		if err := os.WriteFile(file, []byte(step), 0o600); err != nil {
			panic(err)
		}
		select {}
	}
}
