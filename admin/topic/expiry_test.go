package topic

import (
	"testing"

	"github.com/stretchr/testify/require"

	"strandline/admin/report"
	"strandline/metadata/config"
)

func TestWhichChangesLowerTheRetention(t *testing.T) {
	year := described(config.Layers{Topic: map[string]string{"retention.ms": "31536000000", tierKey: "true"}})
	require.True(t, year.lowersRetention(Change{Set: []string{"retention.ms=30d"}}))
	require.True(t, year.lowersRetention(Change{Set: []string{"retention.bytes=1GiB"}}))
	require.True(t, year.lowersRetention(Change{Reset: []string{"retention.ms"}}))
	require.False(t, year.lowersRetention(Change{Set: []string{"retention.ms=400d"}}))
	require.False(t, year.lowersRetention(Change{Set: []string{"cleanup.policy=compact"}}))
	require.False(t, year.lowersRetention(Change{Set: []string{"retention.ms=30d", tierKey + "=false"}}))
	require.False(t, Settings(nil).lowersRetention(Change{Set: []string{"retention.ms=1"}}))
}

func TestAnIncompleteExpiryNeverSaysNothing(t *testing.T) {
	some := report.Deleted{Offsets: 1, Bytes: 2048, UntilMs: 1772323200000}
	const amount = "2.0 KiB, with records up to 2026-03-01T00:00:00Z."
	for want, e := range map[string]Expiry{
		"Retention would delete nothing now.": {},
		"Retention would delete " + amount:    {Deleted: some},
		"Retention would delete 9 B. Of that, 7 B stays for up to a day, because of a recent write or upload.": {
			Offsets: 1, Bytes: 9, SparedBytes: 7,
		},
		"How much retention would delete is unknown: silent.": {MissingPartitions: 2, Unknown: "silent"},
		"Retention would delete at least " + amount + " The figures leave out 2 partitions: silent.": {
			Deleted: some, MissingPartitions: 2, Unknown: "silent",
		},
	} {
		require.Equal(t, want, e.Text())
	}
}
