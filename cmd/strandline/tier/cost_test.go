package tier

import (
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"strandline/internal/cluster"
	"strandline/metadata/config"
	"strandline/tiering/billing"
)

func TestCostTextSaysWhatItRestsOn(t *testing.T) {
	reading := &billing.Reading{SinceStart: billing.Amounts{billing.Put: 1234}}
	readings, prices := map[cluster.BrokerID]*billing.Reading{1: reading}, config.DefaultPrices()
	shows := func(parts ...string) string {
		var out strings.Builder
		printCost(&out, billing.NewEstimate(100<<30, readings, prices))
		for _, part := range parts {
			require.Contains(t, out.String(), part)
		}
		return out.String()
	}
	shows("at least $2.30", "\t1,234\t-\t$0.005 per 1,000\t-\n", "broker 1: it has just started", "us-east-1")
	reading.PerMonth, reading.ObservedSeconds = billing.Amounts{billing.Put: 262_800}, 90
	shows("about $3.61", "\t263,000\t", "last 1 min 30 s", "rough")
	reading.ObservedSeconds, prices[billing.Put] = 86400, 0
	require.NotRegexp(t, "rough|us-east-1|lacks", shows("about $2.30"))
	readings[2] = nil
	shows("at least", "broker 2: it did not answer")
}
