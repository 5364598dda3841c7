package locallog

import (
	"log/slog"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"strandline/internal/disk/disktest"
)

func TestAMissingIndexIsAWarningOnlyAfterAnOrderlyClose(t *testing.T) {
	for orderly, level := range map[bool]string{true: "WARN", false: "INFO"} {
		cfg := config(disktest.NewCrash(1))
		l := openLog(t, cfg)
		for range 15 {
			require.NoError(t, appendOne(l))
		}
		require.NoError(t, l.Flush(t.Context()))
		require.NoError(t, l.Close(orderly))
		require.NoError(t, cfg.FS.Remove(testDir+"/00000000000000000000.timeindex"))

		var out strings.Builder
		cfg.Logger = slog.New(slog.NewTextHandler(&out, nil))
		cfg.CleanStop = true
		cfg.RecoveryPoint = 15
		openLog(t, cfg)
		require.Contains(t, out.String(), level+` msg="segment is recovered"`)
	}
}
