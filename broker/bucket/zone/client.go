package zone

import (
	"net/netip"
	"slices"
	"strings"

	"strandline/metadata/config"
	"strandline/metadata/image"
)

// zonePrefix precedes the zone in a client id.
const zonePrefix = "zone="

// Client holds a client's zone and whether the client is routed by zone. The zero value means that the zone is unknown.
type Client struct {
	// Zone is "" if the client's zone is unknown. The settings may name a zone that has no broker.
	Zone string
	// Steered is true if replicas in Zone are advertised to the client as the leaders of bucket topics.
	Steered bool
}

// LocateClient determines a client's zone from its client id, address and listener, in that order: the first that maps
// to a broker's rack wins. zone=none in the client id turns off routing by zone, but the address or listener still sets
// Zone.
func LocateClient(
	zones config.Zones, brokers []*image.Broker, clientID string, address netip.Addr, listener string,
) Client {
	named := zoneFromClientID(clientID, brokers)
	if named != "" && named != config.NoZone {
		return Client{Zone: named, Steered: true}
	}
	var c Client
	for _, zone := range [...]string{zoneFromAddress(zones.Networks, address), zones.Listeners[listener]} {
		if zone != "" && slices.ContainsFunc(brokers, func(b *image.Broker) bool { return b.Rack == zone }) {
			return Client{Zone: zone, Steered: named == ""}
		}
		if c.Zone == "" {
			c.Zone = zone
		}
	}
	return c
}

// zoneFromClientID finds the first "zone=NAME" in a client id where NAME is a broker's rack or config.NoZone, and
// returns NAME, or "". NAME may be followed by any non-alphanumeric character, because Kafka Streams and MirrorMaker
// add suffixes to client ids. If several names match, the longest wins.
func zoneFromClientID(id string, brokers []*image.Broker) string {
	for from := 0; ; {
		at := strings.Index(id[from:], zonePrefix)
		if at < 0 {
			return ""
		}
		at += from
		from = at + len(zonePrefix)
		if at > 0 && alphanumeric(id[at-1]) {
			continue
		}
		found := ""
		if startsWithWord(id[from:], config.NoZone) {
			found = config.NoZone
		}
		for _, b := range brokers {
			if len(b.Rack) > len(found) && startsWithWord(id[from:], b.Rack) {
				found = b.Rack
			}
		}
		if found != "" {
			return found
		}
	}
}

func startsWithWord(text, word string) bool {
	rest, ok := strings.CutPrefix(text, word)
	return ok && (rest == "" || !alphanumeric(rest[0]))
}

func alphanumeric(c byte) bool {
	letter := (c >= 'a' && c <= 'z') || (c >= 'A' && c <= 'Z')
	digit := c >= '0' && c <= '9'
	return letter || digit
}

// zoneFromAddress returns the zone of the smallest network that holds an address, or "".
func zoneFromAddress(networks []config.ZoneNetwork, address netip.Addr) string {
	address = address.Unmap().WithZone("")
	zone, bits := "", -1
	for _, n := range networks {
		if n.Network.Bits() > bits && n.Network.Contains(address) {
			zone, bits = n.Zone, n.Network.Bits()
		}
	}
	return zone
}
