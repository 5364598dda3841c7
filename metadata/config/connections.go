package config

import (
	"math"
	"regexp"
	"strconv"
	"strings"
)

// The keys that limit connections.
const (
	maxConnectionsKey      = "max.connections"
	connectionRateKey      = "max.connection.creation.rate"
	maxConnectionsPerIPKey = "max.connections.per.ip"
	perIPOverridesKey      = "max.connections.per.ip.overrides"
)

// NoConnectionLimit is the default of every connection limit.
const NoConnectionLimit = math.MaxInt32

// Connections holds the limits on client connections. A count of 0 admits none.
type Connections struct {
	Total     ConnectionLimit
	Listeners map[string]ConnectionLimit // by listener name, in addition to Total
	PerIP     int
	Overrides map[string]int // replaces PerIP for a host name or an address
}

// ConnectionLimit limits the connections of a broker or of one listener.
type ConnectionLimit struct {
	Open      int // max.connections
	PerSecond int // max.connection.creation.rate
}

func connectionKeys() []Key {
	return []Key{
		defineKey("connections.max.idle.ms", Long, "600000", nil,
			"How long an idle connection stays open. -1 means no limit. 0 is refused, as in Kafka."),
		clusterWide(defineKey(
			maxConnectionsKey,
			Int,
			"2147483647",
			atLeast(0),
			"Maximum number of open connections. Further clients wait, and 0 admits none. Lowering it closes the least recently used connections. "+
				"With the prefix `listener.name.NAME.` it limits one listener.",
		)),
		clusterWide(defineKey(
			connectionRateKey,
			Int,
			"2147483647",
			atLeast(0),
			"Maximum number of new connections per second; 0 counts as 1. With the prefix `listener.name.NAME.` it limits one listener.",
		)),
		clusterWide(defineKey(
			maxConnectionsPerIPKey,
			Int,
			"2147483647",
			atLeast(0),
			"Maximum number of open connections from one IP address. Further ones are closed. 0 admits only the hosts in max.connections.per.ip.overrides.",
		)),
		clusterWide(defineKey(perIPOverridesKey, String, "", hostLimitsRule{},
			"Limits that replace max.connections.per.ip for some hosts, as host:count separated by commas.")),
	}
}

// EffectiveConnections returns the connection limits with dynamic overrides applied.
func EffectiveConnections(l Layers, listeners []Endpoint) Connections {
	limit := func(prefix string) ConnectionLimit {
		return ConnectionLimit{
			Open:      int(l.BrokerInt(prefix + maxConnectionsKey)),
			PerSecond: int(l.BrokerInt(prefix + connectionRateKey)),
		}
	}
	c := Connections{
		Total:     limit(""),
		PerIP:     int(l.BrokerInt(maxConnectionsPerIPKey)),
		Listeners: map[string]ConnectionLimit{},
	}
	overrides, _ := l.brokerValue(perIPOverridesKey).(string)
	c.Overrides, _ = parseHostLimits(overrides)
	for _, e := range listeners {
		c.Listeners[e.Name] = limit(listenerPrefix + strings.ToLower(e.Name) + ".")
	}
	return c
}

func parseConnectionLimits(b *Broker, v values) error {
	if b.ConnectionsMaxIdle == 0 {
		return keyErr("connections.max.idle.ms",
			"connections.max.idle.ms=0 would close every connection at once: set a positive value, or -1 for no limit")
	}
	return checkPerIPConnectionLimits(Layers{Static: v})
}

// checkPerIPConnectionLimits rejects per-address limits that admit no address at all.
func checkPerIPConnectionLimits(l Layers) error {
	if c := EffectiveConnections(l, nil); c.PerIP == 0 && len(c.Overrides) == 0 {
		return keyErr(maxConnectionsPerIPKey, "%s=0 would refuse every client: raise it, or list the allowed hosts in %s",
			maxConnectionsPerIPKey, perIPOverridesKey)
	}
	return nil
}

// hostLimitsRule is the rule for a list of host:count.
type hostLimitsRule struct{}

func (hostLimitsRule) violation(_ string, v any) string {
	if _, ok := parseHostLimits(v.(string)); !ok {
		return "Expected host:count pairs separated by commas"
	}
	return ""
}

var hostLimitRegexp = regexp.MustCompile(`^\[?([0-9A-Za-z%._:-]+)\]?\s*:\s*(-?[0-9]+)$`)

func parseHostLimits(text string) (map[string]int, bool) {
	limits := map[string]int{}
	for _, pair := range splitList(strings.TrimSuffix(text, ",")) {
		match := hostLimitRegexp.FindStringSubmatch(pair)
		if match == nil {
			return nil, false
		}
		count, err := strconv.Atoi(match[2])
		if err != nil {
			return nil, false
		}
		limits[match[1]] = count
	}
	return limits, true
}
