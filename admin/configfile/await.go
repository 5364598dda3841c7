package configfile

import (
	"context"
	"errors"
	"os"
	"strings"
	"time"

	"strandline/internal/chans"
	"strandline/internal/textfile"
)

// EndLine is the last line of a file that Await accepts. It is a comment in both syntaxes. `docker cp` writes a file in
// place, so only its content can show that it is complete.
const EndLine = "# end"

const awaitInterval = 20 * time.Millisecond

// Await waits until a configuration file is complete, or ctx ends. It calls waiting whenever the reason to wait
// changes. A file that cannot be read is such a reason, because a copy may set its permissions last.
func Await(ctx context.Context, name string, waiting func(reason string)) error {
	if _, err := parserOf(name); err != nil {
		return err
	}
	for said := ""; ; {
		reason := whyIncomplete(name)
		if reason == "" {
			return nil
		}
		if reason != said {
			said = reason
			waiting(reason)
		}
		if !chans.Sleep(ctx, awaitInterval) {
			return ctx.Err()
		}
	}
}

// whyIncomplete returns "" for a file that ends with EndLine.
func whyIncomplete(name string) string {
	if info, err := os.Stat(name); err == nil && !info.Mode().IsRegular() {
		return "it is not a regular file" // opening a pipe would block, and ignore a stop
	}
	text, err := textfile.Read(name)
	switch {
	case errors.Is(err, os.ErrNotExist):
		return "it does not exist yet"
	case err != nil:
		return err.Error()
	case !strings.HasSuffix("\n"+strings.TrimSpace(text), "\n"+EndLine):
		return `its last line is not "` + EndLine + `" yet`
	}
	return ""
}
