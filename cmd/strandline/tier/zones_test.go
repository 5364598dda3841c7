package tier

import (
	"encoding/json"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"strandline/admin/report"
	"strandline/metadata/config"
	"strandline/tiering/billing"
)

func TestTrafficBetweenZonesInWords(t *testing.T) {
	const gib = `{"sinceStart":1024,"perMonth":1073741824}`
	const causes = `"causes":{"produce":{},"consume":{},"replication":` + gib + `,"forward":{},"unknown":` + gib + `}`
	response := json.RawMessage(`{"later":1,"zones":{` + causes +
		`,"prices":{},"observedSeconds":60,"missingBrokers":[2],"putsFailOn":[3],
		"topics":[{"topic":"t","writePath":"bucket",` + causes + `}],"direct":{"put_failed":` + gib + `},
		"clientsHeldBack":[{"clientId":"slow\n","host":"10.0.0.8"}],
		"clientsWithoutZone":[{"clientId":"a\u001b[2J\n\tb","host":"10.0.0.9","perMonth":1073741824}]}}`)
	var status report.Tier
	require.NoError(t, json.Unmarshal(response, &status))
	response, err := applyPrices(response, &status, config.Prices{billing.Zone: 3})
	require.NoError(t, err)
	var priced struct {
		Later int
		Zones report.Zones
	}
	require.NoError(t, json.Unmarshal(response, &priced))
	require.Equal(t, 1, priced.Later, "a field of a later release stays")
	require.EqualValues(t, 3, priced.Zones.DollarsPerMonth)
	var text strings.Builder
	printCrossZoneTraffic(&text, status.Zones)
	for _, want := range []string{
		"at least $3.00 a month", "lack broker 2", "Broker 3 failed to write a bundle", "$3.00 to $6.00\tis set",
		"the store did not take their bundles",
		`"a\x1b[2J\n\tb"` + "\t10.0.0.9", "up to $3.00", `"slow\n"` + "\t10.0.0.8", "batch.size=",
	} {
		require.Contains(t, text.String(), want)
	}
}
