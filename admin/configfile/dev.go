package configfile

import (
	"fmt"
	"maps"
	"net"
	"path/filepath"
	"slices"
	"strings"

	"strandline/metadata/config"
)

// Dev is the lowest layer of the configuration under `server --dev`. The layer writes nothing.
type Dev struct {
	// Dir holds the data. AbsDir is the same folder as an absolute path.
	Dir, AbsDir string
	// Temporary is set if Dir is removed at the stop.
	Temporary bool
	// AllAddresses makes the listeners bind every address in place of localhost, as a container needs.
	AllAddresses bool
	// HostName is the name by which other containers reach this one. It is empty outside a container.
	HostName string
}

const (
	devSource        = "--dev"
	storeKey         = "remote.store.url"
	tierCompactedKey = "log.remote.storage.compacted.enable"
	staysAlone       = "stays after the stop, but the rest of the data is temporary, so a later start cannot use it; --data-dir keeps all data"
)

// addDevDefaults adds the defaults of --dev to the keys that the user has set.
func (m *mergedConfig) addDevDefaults(d Dev) error {
	set := m.set
	if p := set[storeKey]; d.Temporary && p.Value != "" {
		return fmt.Errorf(
			"%s is set by %s, but the data of --dev is temporary, so the store would stay claimed by a cluster that is gone; "+
				"add --data-dir FOLDER, or remove the key",
			storeKey,
			p.where,
		)
	}
	defaults := d.defaults(set)
	switch logs, metadata := overrides(set, "log.dirs"), overrides(set, "metadata.log.dir"); {
	case !d.Temporary:
	case logs && metadata:
		// This cluster outlives the stop. Records that moved to a temporary tier would be lost.
		delete(defaults, storeKey)
		delete(defaults, tierCompactedKey)
		m.warn(
			storeKey,
			"log.dirs and metadata.log.dir stay after the stop, so --dev gives them no temporary tier; --data-dir gives them one that stays",
		)
	case logs:
		m.warn("log.dirs", "log.dirs %s", staysAlone)
	case metadata:
		m.warn("metadata.log.dir", "metadata.log.dir %s", staysAlone)
	}
	for key, value := range defaults {
		if !overrides(set, key) {
			set[key] = Property{Value: value, Source: devSource, where: devSource}
		}
	}
	m.warnOfAdvertisedDefault(d)
	return nil
}

// overrides reports whether the user has set a key, under any of its names. An empty value unsets a key that has no
// default.
func overrides(set map[string]Property, key string) bool {
	p, found := set[key]
	k, _ := config.BrokerKey(key)
	return (found && k.HasDefault) || p.Value != "" || set[fallbackKeys[key]].Value != ""
}

func (d Dev) defaults(set map[string]Property) map[string]string {
	host := "localhost"
	if d.AllAddresses {
		host = "0.0.0.0"
	}
	defaults := map[string]string{
		"log.dirs":         filepath.Join(d.Dir, "logs"),
		"metadata.log.dir": filepath.Join(d.Dir, "metadata"),
		"remote.cache.dir": filepath.Join(d.Dir, "cache"),
		storeKey:           config.FileURL(filepath.Join(d.AbsDir, "tier")),

		"admin.listeners":                    "http://" + host + ":9644",
		"schema.registry.listeners":          "http://" + host + ":8081",
		"schema.registry.listeners.optional": "true",
		"console.enable":                     config.ConsoleOn,

		"group.initial.rebalance.delay.ms": "0",
		"disk.reserved.bytes":              "16777216",
		tierCompactedKey:                   "true",
		"log.remote.copy.max.lag.ms":       "-1", // waives the backup, and so the advice about it
	}
	if set[config.AttachURLKey].Value != "" {
		delete(defaults, storeKey) // an attached node has no tier of its own
	}
	maps.Copy(defaults, d.listenerDefaults(set, host))
	return defaults
}

// listenerDefaults returns listeners and advertised.listeners, each to fit what the user has set for the other.
func (d Dev) listenerDefaults(set map[string]Property, host string) map[string]string {
	listeners := "PLAINTEXT://" + host + ":9092"
	advertised := set["advertised.listeners"]
	if isFromKafkaVariable(advertised) && advertised.Value != "" {
		// Kafka's images listen on the advertised ports. Other sources may advertise a port that is mapped.
		listeners = withHost(advertised.Value, host)
	}
	if overrides(set, "listeners") {
		listeners = set["listeners"].Value
	}
	defaults := map[string]string{"listeners": listeners}
	var wildcards []string
	for _, listener := range splitList(listeners) {
		_, address, _ := strings.Cut(listener, "://")
		bound, _, _ := net.SplitHostPort(address)
		if (bound == "" || net.ParseIP(bound).IsUnspecified()) && !isControllerListener(set, listener) {
			wildcards = append(wildcards, withHost(listener, d.advertisedHost(set, bound)))
		}
	}
	if len(wildcards) > 0 {
		defaults["advertised.listeners"] = strings.Join(wildcards, ",")
	}
	return defaults
}

// advertisedHost returns the default host to advertise for a listener on all addresses.
// One without a host in a variable of Kafka's images gets the host name, as it does there.
// Kafka derives no name from 0.0.0.0, so that keeps localhost, which suits a published port.
func (d Dev) advertisedHost(set map[string]Property, listenerHost string) string {
	if d.HostName != "" && listenerHost == "" && isFromKafkaVariable(set["listeners"]) {
		return d.HostName
	}
	return "localhost"
}

// warnOfAdvertisedDefault warns if a container that was set up for Kafka advertises a default.
// No default suits both the host and other containers.
func (m *mergedConfig) warnOfAdvertisedDefault(d Dev) {
	advertised := m.set["advertised.listeners"]
	forKafka := slices.ContainsFunc(slices.Collect(maps.Values(m.set)), isFromKafkaVariable)
	if d.HostName != "" && forKafka && advertised.Source == devSource {
		m.warn("advertised.listeners", "the broker advertises %s; if clients cannot reach that, set "+
			"KAFKA_ADVERTISED_LISTENERS, with localhost for the host or the service's name for other containers",
			advertised.Value)
	}
}

func isControllerListener(set map[string]Property, listener string) bool {
	name, _, _ := strings.Cut(listener, "://")
	return slices.Contains(splitList(strings.ToUpper(set["controller.listener.names"].Value)), strings.ToUpper(name))
}

// withHost replaces the hosts in a list of NAME://host:port. It leaves a malformed entry for validation to report.
func withHost(listeners, host string) string {
	list := splitList(listeners)
	for i, listener := range list {
		name, address, _ := strings.Cut(listener, "://")
		if _, port, err := net.SplitHostPort(address); err == nil {
			list[i] = name + "://" + host + ":" + port
		}
	}
	return strings.Join(list, ",")
}

func splitList(list string) []string { return strings.Fields(strings.ReplaceAll(list, ",", " ")) }
