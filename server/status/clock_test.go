package status

import (
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"strandline/admin/report"
	"strandline/internal/finding"
	"strandline/metadata/clocks"
)

func TestClockFindings(t *testing.T) {
	require.Empty(t, clockFindings(clocks.Skew{Ahead: -clocks.Tolerance, FromMedian: true}, true))
	require.Equal(t, report.CodeClockUnconfirmed, clockFindings(clocks.Skew{Unconfirmed: true}, true)[0].Code)
	for _, c := range []struct {
		ahead                time.Duration
		fromMedian, isBroker bool
		code                 finding.Code
		text                 string
	}{
		{24 * time.Hour, true, true, report.CodeClockWrong, "its clock is 1 day ahead of the other nodes'; synchronise"},
		{-59 * time.Minute, true, true, report.CodeClockWrong, "59 min behind"},
		{-time.Hour + time.Second, true, true, report.CodeClockRefusesWrites, "1 h behind the other nodes', so it refuses"},
		{-time.Hour, true, false, report.CodeClockWrong, "1 h behind"},
		{-time.Hour, false, true, report.CodeClocksDiffer, "no majority tells which is right"},
	} {
		found := clockFindings(clocks.Skew{Ahead: c.ahead, FromMedian: c.fromMedian}, c.isBroker)
		require.Len(t, found, 1)
		require.Equal(t, c.code, found[0].Code)
		require.Contains(t, found[0].Text, c.text)
	}
}
