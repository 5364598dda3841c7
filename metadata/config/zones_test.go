package config

import (
	"net/netip"
	"testing"

	"github.com/stretchr/testify/require"
)

func TestZones(t *testing.T) {
	b, _, err := ParseBroker(m(zoneNetworksKey, "a=10.0.0.7/24, b = 2001:db8::/64,a=10.0.0.0/24,",
		zoneListenersKey, "a=plaintext"))
	require.NoError(t, err)
	a := ZoneNetwork{"a", netip.MustParsePrefix("10.0.0.0/24")}
	require.Equal(t, Zones{
		Networks:  []ZoneNetwork{a, {"b", netip.MustParsePrefix("2001:db8::/64")}, a},
		Listeners: map[string]string{"PLAINTEXT": "a"},
	}, b.Zones)

	for _, c := range [][3]string{
		{zoneNetworksKey, "10.0.0.0/24", "is not of the form ZONE=CIDR"},
		{zoneNetworksKey, "a=10.0.0.0/24,10.0.1.0/24", `"10.0.1.0/24" is not of the form`},
		{zoneNetworksKey, "=10.0.0.0/24", "is not of the form"},
		{zoneNetworksKey, "a=10.0.0.1", "is not a network"},
		{zoneNetworksKey, "a=::ffff:10.0.0.0/120", "is not a network"},
		{zoneNetworksKey, "a=10.0.0.0/24,b=10.0.0.9/24", "10.0.0.0/24 is in both a and b"},
		{zoneNetworksKey, "none=10.0.0.0/24", "none is not a zone"},
		{zoneListenersKey, "a=", "is not of the form ZONE=LISTENER"},
		{zoneListenersKey, "PLAINTEXT=a", "A is not in listeners"},
		{zoneListenersKey, "a=PLAINTEXT,b=plaintext", "PLAINTEXT is in both a and b"},
	} {
		_, _, err := ParseBroker(m(c[0], c[1]))
		require.ErrorContains(t, err, c[0]+": ", c[1])
		require.ErrorContains(t, err, c[2], c[1])
	}

	_, err = parseOnCluster("process.roles=controller listeners=CONTROLLER://:9093 " + zoneListenersKey + "=a=CLIENTS")
	require.NoError(t, err, "a controller may share the brokers' settings")
}
