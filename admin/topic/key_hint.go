package topic

import (
	"fmt"
	"slices"
	"strconv"
	"strings"

	"strandline/metadata/config"
)

// flagsOfBrokerKeys has the broker's defaults that a topic takes as a flag.
var flagsOfBrokerKeys = map[string]string{
	"num.partitions":             "--partitions",
	"default.replication.factor": "--replication-factor",
}

// keyHint returns the words to append to the refusal of a key that topics lack, or "". value is "" if there is none.
// For a broker's key, it names the topic's key with the same meaning. The nearest spelling may mean something else, as
// local.retention.ms does for log.retention.ms.
func keyHint(name, value string) string {
	if flag := flagsOfBrokerKeys[name]; flag != "" {
		return " (that is a broker's key; a topic has the flag " + flag + ")"
	}
	var names []string
	topicKeyOf := map[string]string{}
	for _, k := range config.TopicKeys() {
		if k.Internal {
			continue
		}
		if slices.Contains(k.Synonyms, name) {
			return " (that is a broker's key; a topic has " + withUnit(k.Name, name, value) + ")"
		}
		if slices.Contains(k.Synonyms, "log."+name) {
			return " (a topic has " + withUnit(k.Name, name, value) + ")"
		}
		for _, spelling := range append([]string{k.Name}, k.Synonyms...) {
			names, topicKeyOf[spelling] = append(names, spelling), k.Name
		}
	}
	if _, ofBroker := config.BrokerKey(name); ofBroker {
		return " (that is a broker's key, which no topic can override)"
	}
	if near := config.NearestOf(name, names); near != "" {
		return " (did you mean " + withUnit(topicKeyOf[near], near, value) + "?)"
	}
	return ""
}

// withUnit names a topic's key. If the given key counts in another unit, it says so, and converts the value.
func withUnit(topicKey, given, value string) string {
	unit := map[string]string{"hours": "h", "minutes": "min"}[given[strings.LastIndexByte(given, '.')+1:]]
	if unit == "" {
		return topicKey
	}
	if n, err := strconv.ParseInt(value, 10, 32); err == nil && n > 0 {
		return fmt.Sprintf("%s, in milliseconds or with a unit, as in %[1]s=%d%s", topicKey, n, unit)
	}
	return topicKey + ", in milliseconds"
}
