package serve

import (
	"bytes"
	"fmt"
	"log/slog"
	"os"
	"path/filepath"
	"testing"

	"github.com/stretchr/testify/require"

	"strandline/admin/configfile"
	"strandline/metadata/config"
)

// traced is an error that prints more with %+v, as those of some libraries do.
type traced struct{}

func (traced) Error() string { return "no space left" }

func (t traced) Format(s fmt.State, verb rune) {
	_, _ = fmt.Fprint(s, t.Error())
	if verb == 'v' && s.Flag('+') {
		_, _ = fmt.Fprint(s, "\nstack trace:\n\tmain.main")
	}
}

func TestErrorsInTheLogAreTheirText(t *testing.T) {
	for format, want := range map[string]string{
		"text": ` err="no space left" wrapped="writing: no space left" none=<nil> n=1` + "\n",
		"json": `"err":"no space left","wrapped":"writing: no space left","none":null,"n":1}` + "\n",
	} {
		var out bytes.Buffer
		log := newLogger(config.Broker{LogLevel: "info", LogFormat: format}, new(slog.LevelVar), &out)
		log.Info("failed", "err", traced{}, "wrapped", fmt.Errorf("writing: %w", traced{}), "none", error(nil), "n", 1)
		require.True(t, bytes.HasSuffix(out.Bytes(), []byte(want)), out.String())
		out.Reset()
		log.With(slog.Any("err", traced{})).WithGroup("g").Error("failed", "err", traced{})
		require.NotContains(t, out.String(), "stack trace")
	}
}

func TestAWarningIsLoggedByItsKind(t *testing.T) {
	for text, want := range map[string]string{
		"num.io.threads=4":                     "a key has no effect",
		"node.id=1\nnode.id=2":                 "a key has no effect",
		"remote.cache.dir=~/it has no effect/": "check this key",
	} {
		name := filepath.Join(t.TempDir(), "a.properties")
		require.NoError(t, os.WriteFile(name, []byte(text), 0o600))
		_, warnings, _, err := configfile.Parse(configfile.Sources{Files: []string{name}})
		require.NoError(t, err)
		require.Len(t, warnings, 1)
		var out bytes.Buffer
		logWarning(newLogger(config.Broker{}, new(slog.LevelVar), &out), warnings[0])
		require.Contains(t, out.String(), fmt.Sprintf("msg=%q", want))
	}
}
