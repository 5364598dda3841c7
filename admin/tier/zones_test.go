package tier

import (
	"testing"

	"github.com/stretchr/testify/require"

	"strandline/tiering/billing"
)

func TestTheWordsOfASaving(t *testing.T) {
	for want, s := range map[string]billing.Saving{
		"would save $10.00 a month, after $3.00 for bundles": {DollarsPerMonth: 10, StoreDollars: 3},
		"would save $10.00 a month, only on consumers": {
			DollarsPerMonth: 10, NoBundles: billing.SmallBundles,
		},
		"would save less than a cent a month":                        {DollarsPerMonth: 0.001, TrafficDollars: 0.001},
		"would save nothing: too few bytes to fill bundles":          {NoBundles: billing.SmallBundles},
		"would save nothing: no partition has replicas in two zones": {NoBundles: billing.OneZone},
		"would save nothing: bundles cost $3.00 a month and avoid $1.00": {
			DollarsPerMonth: -2, StoreDollars: 3, TrafficDollars: 1,
		},
	} {
		require.Equal(t, want, savingText(&s))
	}
}
