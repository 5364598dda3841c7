package configfile

import (
	"regexp"
	"strings"

	"strandline/metadata/config"
)

// envPrefix starts the name of an environment variable that sets a key.
const envPrefix = "STRANDLINE_"

// nonConfigVariable matches the names, without the prefix, that are known to serve
// another purpose than setting a key.
var nonConfigVariable = regexp.MustCompile(`^(` + strings.Join([]string{
	// Variables of --dev, the client commands and the tests.
	`DEV_ALL_ADDRESSES|BOOTSTRAP|ADMIN|COMMAND_CONFIG|STEP|STEP_FILE|PLANT|REQUIRE_TOOLS|LONG|SEEDS?|RECORD|REFERENCE|TEST_.+`,
	// Variables that container images and pod templates set.
	`(.+_)?(VERSION|HOME|USER|UID|GID|OPTS|IMAGE|TAG|COMMIT|SHA256|IP)|NAME|GROUP|ENV_.+`,
}, "|") + `)$`)

var (
	serviceLinkName = regexp.MustCompile(`_(SERVICE_HOST|SERVICE_PORT(_.+)?|PORT_[0-9]+_(TCP|UDP|SCTP)(_.+)?)$`)
	// serviceLinkValue matches the value of a service link's NAME_PORT variable.
	serviceLinkValue = regexp.MustCompile(`^(tcp|udp|sctp)://`)
)

// isServiceLink reports whether a variable is one that Kubernetes or Docker sets for the address of a service.
func isServiceLink(name, value string) bool {
	return serviceLinkName.MatchString(name) || serviceLinkValue.MatchString(value)
}

// setFromVariable gives a key the value of an environment variable.
func (m *mergedConfig) setFromVariable(key, name, value string) {
	m.set[key] = Property{
		Value:  strings.TrimSpace(value),
		Source: "environment " + name,
		where:  "the environment variable " + name,
	}
}

// keyOfVariable converts a lower-cased environment variable name to a config key. As in Kafka's container image, "_"
// becomes ".", "__" becomes "_" and "___" becomes "-". In SCRAM mechanism names, a single "_" becomes "-".
var keyOfVariable = strings.NewReplacer("scram_sha_", "scram-sha-", "___", "-", "__", "_", "_", ".").Replace

// readEnvironment adds the keys that environment variables set. Other programs use
// the same prefix, so a variable that resembles no key only causes a warning. A
// likely typo is kept, and validation then rejects it with the nearest key.
func (m *mergedConfig) readEnvironment(environ []string) {
	for _, pair := range environ {
		name, value, _ := strings.Cut(pair, "=")
		rest, ours := strings.CutPrefix(name, envPrefix)
		key := keyOfVariable(strings.ToLower(rest))
		_, known := config.BrokerKey(key)
		switch {
		case !ours:
		case !known && (nonConfigVariable.MatchString(rest) || isServiceLink(name, value)):
		case config.ResemblesKey(key):
			m.setFromVariable(key, name, value)
		default:
			hint := ""
			if near := config.NearestKey(key, config.BrokerScope); near != "" {
				hint = "; did you mean " + envPrefix + strings.ToUpper(strings.ReplaceAll(near, ".", "_")) + "?"
			}
			m.warnNoEffect(key, "the environment variable %s has no effect: %s is not a known key%s", name, key, hint)
		}
	}
}
