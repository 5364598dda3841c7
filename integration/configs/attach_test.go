package configs

import (
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"strandline/integration/kit"
	"strandline/metadata/config"
)

var attachRows = map[string]func(*testing.T){
	config.AttachURLKey:         func(t *testing.T) { follows(t, 1) },
	"remote.attach.interval.ms": func(t *testing.T) { follows(t, 5) }, // at the default, these take over a minute
}

// follows attaches to a broker's store, and requires that records arrive there one upload after another.
func follows(t *testing.T, uploads int) {
	run := func(s *kit.Server, stdin, line string) string {
		stdout, stderr, code := s.CLI(stdin, strings.Fields(line)...)
		require.Zero(t, code, "%s: %s", line, stderr)
		return stdout
	}
	store := "file://" + t.TempDir()
	source := kit.Start(t, quick(map[string]string{"remote.store.url": store}))
	upload := func() {
		run(source, "a\n", "produce orders")
		run(source, "", "tier flush")
	}
	run(source, "", "topic create orders")
	upload()
	attached := kit.Start(t, map[string]string{config.AttachURLKey: store, "remote.attach.interval.ms": "50"})
	run(attached, "", "tier attach --execute")
	written := 1
	kit.Eventually(t, time.Minute, "all uploads are served", func() bool {
		if run(attached, "", "consume orders --exit-at-end") != strings.Repeat("a\n", written) {
			return false
		}
		if written == uploads {
			return true
		}
		upload()
		written++
		return false
	})
}
