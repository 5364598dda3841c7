package config

import (
	"net/netip"
	"slices"
	"strings"
)

const (
	zoneNetworksKey  = "client.zone.networks"
	zoneListenersKey = "client.zone.listeners"
)

// NoZone, given as zone=none in a client id, turns off zone-aware routing: the client is told the real partition
// leaders.
const NoZone = "none"

// Zones assigns a zone to each client that does not name one in its client id.
type Zones struct {
	Networks  []ZoneNetwork     // client.zone.networks
	Listeners map[string]string // client.zone.listeners: the zone by listener name
}

// ZoneNetwork is one entry of client.zone.networks.
type ZoneNetwork struct {
	Zone    string
	Network netip.Prefix
}

func zoneKeys() []Key {
	return []Key{
		defineKey(
			zoneNetworksKey,
			List,
			"",
			nil,
			"The zones of clients by address, as ZONE=CIDR separated by commas. A zone is a broker.rack, and the smallest matching network counts. "+
				"`zone=NAME` in a client's id comes first. Set the same value on every broker.",
		).notInKafka(),
		defineKey(
			zoneListenersKey,
			List,
			"",
			nil,
			"The zones of clients by listener, as ZONE=LISTENER separated by commas. It applies where a client's id and address tell no zone. "+
				"Set the same value on every broker.",
		).notInKafka(),
	}
}

// parseZones reads the client.zone.* keys. It must run after parseListeners.
func parseZones(b *Broker, v values) error {
	for _, entry := range v.list(zoneNetworksKey) {
		zone, text, err := splitZoneEntry(zoneNetworksKey, entry, "ZONE=CIDR, such as us-east-1a=10.0.0.0/20")
		if err != nil {
			return err
		}
		network, err := netip.ParsePrefix(text)
		if err != nil || network.Addr().Is4In6() {
			return keyErr(zoneNetworksKey, "%s: %q is not a network such as 10.0.0.0/20 or 2001:db8::/64",
				zoneNetworksKey, text)
		}
		network = network.Masked()
		for _, other := range b.Zones.Networks {
			if other.Network == network && other.Zone != zone {
				return keyErr(zoneNetworksKey, "%s: %s is in both %s and %s", zoneNetworksKey, network, other.Zone, zone)
			}
		}
		b.Zones.Networks = append(b.Zones.Networks, ZoneNetwork{Zone: zone, Network: network})
	}
	for _, entry := range v.list(zoneListenersKey) {
		zone, name, err := splitZoneEntry(zoneListenersKey, entry, "ZONE=LISTENER, such as us-east-1a=CLIENTS_A")
		if err != nil {
			return err
		}
		name = strings.ToUpper(name)
		if b.HasRole(RoleBroker) && !slices.ContainsFunc(b.Listeners, func(l Endpoint) bool { return l.Name == name }) {
			return keyErr(zoneListenersKey, "%s: %s is not in listeners; the form is ZONE=LISTENER", zoneListenersKey, name)
		}
		if other, ok := b.Zones.Listeners[name]; ok && other != zone {
			return keyErr(zoneListenersKey, "%s: %s is in both %s and %s", zoneListenersKey, name, other, zone)
		}
		if b.Zones.Listeners == nil {
			b.Zones.Listeners = map[string]string{}
		}
		b.Zones.Listeners[name] = zone
	}
	return nil
}

// splitZoneEntry splits ZONE=VALUE at the last "=", since a rack may contain one.
func splitZoneEntry(key, entry, expectedFormat string) (zone, value string, err error) {
	if at := strings.LastIndexByte(entry, '='); at >= 0 {
		zone, value = strings.TrimSpace(entry[:at]), strings.TrimSpace(entry[at+1:])
	}
	switch {
	case zone == "" || value == "":
		return "", "", keyErr(key, "%s: %q is not of the form %s", key, entry, expectedFormat)
	case zone == NoZone:
		return "", "", keyErr(key, "%s: %s is not a zone; a client turns steering off with zone=%s in its client.id",
			key, NoZone, NoZone)
	}
	return zone, value, nil
}
