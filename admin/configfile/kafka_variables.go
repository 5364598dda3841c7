package configfile

import (
	"regexp"
	"slices"
	"strings"

	"strandline/metadata/config"
)

const (
	// kafkaPrefix starts the variables of Apache's and Confluent's images of Kafka, and bitnamiPrefix those of Bitnami's.
	kafkaPrefix   = "KAFKA_"
	bitnamiPrefix = "KAFKA_CFG_"
)

// jaasOption finds the JAAS file in the options that Kafka's scripts pass to Java.
var jaasOption = regexp.MustCompile(`(?:^|\s)-Djava\.security\.auth\.login\.config==?(\S+)`)

// readKafkaVariables handles the variables of Kafka's container images. With dev, those that name a key set it. One
// warning names all others. It has no values, because a variable that is not understood may hold a secret.
func (m *mergedConfig) readKafkaVariables(environ []string, dev *Dev) {
	var unused []string
	for _, pair := range slices.Sorted(slices.Values(environ)) {
		name, value, _ := strings.Cut(pair, "=")
		if !strings.HasPrefix(name, kafkaPrefix) && (dev == nil || name != "CLUSTER_ID") {
			continue
		}
		key := keyOfKafkaVariable(name)
		jaas := jaasOption.FindStringSubmatch(value)
		switch {
		case name == "KAFKA_OPTS" && jaas != nil && m.set["sasl.jaas.file"].Value == "":
			m.setFromVariable("sasl.jaas.file", name, jaas[1])
		case dev != nil && namesDataDir(name, value):
			if strings.TrimSpace(value) != dev.Dir {
				m.warnNoEffect(key, "the environment variable %s has no effect: the data is in %s", name, dev.Dir)
			}
		case dev != nil && name == TopicsVariable:
			m.warnOfMalformedTopics(environ)
		case dev != nil && name == separatorVariable:
		case dev != nil && isBrokerKey(key):
			m.setFromKafkaVariable(key, name, value)
		case !isServiceLink(name, value):
			unused = append(unused, name)
		}
	}
	if len(unused) == 0 {
		return
	}
	remedy := "only `server --dev` reads KAFKA_* variables; to set a key, begin its variable with " + envPrefix
	if dev != nil {
		remedy = "they name no key that Strandline has"
	}
	m.warnNoEffect(kafkaPrefix+"*", "these environment variables have no effect: %s; %s",
		strings.Join(unused, ", "), remedy)
}

// setFromKafkaVariable sets a key, and warns if backslashes change its value. The warning leaves the value out, because
// it may hold a secret.
func (m *mergedConfig) setFromKafkaVariable(key, name, value string) {
	m.setFromVariable(key, name, readBackslashes(key, value))
	if m.set[key].Value != strings.TrimSpace(value) {
		m.warn(key, "the environment variable %s has backslashes that continue a line or begin an escape, "+
			`as in Kafka's images, where \\ stands for one backslash`, name)
	}
}

// KafkaDataDir returns the folder that KAFKA_LOG_DIRS or one of its other spellings names, or "". Kafka keeps its
// metadata there too, so --dev takes it for --data-dir. As log.dirs alone, it would outlive the metadata and fail a
// container's second start.
func KafkaDataDir(environ []string) (dir string) {
	for _, pair := range slices.Sorted(slices.Values(environ)) {
		name, value, _ := strings.Cut(pair, "=")
		if namesDataDir(name, value) {
			dir = strings.TrimSpace(value)
		}
	}
	return dir
}

// hasKafkaKeys reports whether a variable of Kafka's images names a broker key.
func hasKafkaKeys(environ []string) bool {
	return slices.ContainsFunc(environ, func(pair string) bool {
		name, _, _ := strings.Cut(pair, "=")
		return strings.HasPrefix(name, kafkaPrefix) && isBrokerKey(keyOfKafkaVariable(name))
	})
}

func isFromKafkaVariable(p Property) bool {
	return strings.HasPrefix(p.Source, "environment "+kafkaPrefix)
}

func namesDataDir(name, value string) bool {
	key := keyOfKafkaVariable(name)
	return strings.HasPrefix(name, kafkaPrefix) && (key == "log.dirs" || key == "log.dir") &&
		!strings.Contains(value, ",")
}

func keyOfKafkaVariable(name string) string {
	rest, bitnami := strings.CutPrefix(name, bitnamiPrefix)
	if !bitnami {
		rest = strings.TrimPrefix(name, kafkaPrefix)
	}
	return keyOfVariable(strings.ToLower(rest))
}

// listenerKey splits listener.name.NAME.KEY, whose KEY may begin with a SASL mechanism.
var listenerKey = regexp.MustCompile(`^listener\.name\.[^.]+\.(?:[^.]+\.(sasl\..+)|(.+))$`)

func withoutListenerPrefix(key string) string {
	if m := listenerKey.FindStringSubmatch(key); m != nil {
		return m[1] + m[2]
	}
	return key
}

// isBrokerKey reports whether key is a broker key, one for a single listener, or a setting of a config provider.
func isBrokerKey(key string) bool {
	key = withoutListenerPrefix(key)
	_, known := config.BrokerKey(key)
	return known || strings.HasPrefix(key, providersKey+".")
}
