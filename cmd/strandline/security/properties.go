package security

import (
	"fmt"
	"maps"
	"net"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"unicode/utf16"
)

func (s *clusterSetup) clusterProperties() []byte {
	return fmt.Appendf(
		nil,
		"# Later runs of `strandline security init` read this file.\nvoters=%s\nadmin.password=%s\n%s",
		s.voterList(loginPort, "="),
		s.password,
		s.savedSettings(),
	)
}

const directoriesHint = "# Put your own settings, such as log.dirs, here or in a second --config file.\n"

const backupHint = `# For a backup, set remote.store.url.
`

const backupTemplate = `
# The store is the tier and the backup. Give the node its credentials by a role or in its environment.
` + storeKey + `=%s
# This backs up SCRAM users too. Readers of the bucket can then guess their passwords offline.
#remote.backup.credentials.enable=true
`

// folderWindow gives a folder the window that a bucket has by default.
const folderWindow = `# A deletion from a tiered topic can be undone for this long, which delays erasure as long.
remote.recovery.window.ms=86400000
`

const serverTemplate = `node.id=%[1]d
process.roles=%[2]s
controller.quorum.voters=%[3]s

# CLIENT takes passwords. INTERNAL takes certificates, of nodes and of clients.
listeners=%[4]s
advertised.listeners=CLIENT://%[5]s,INTERNAL://%[6]s
listener.security.protocol.map=CLIENT:SASL_SSL,INTERNAL:SSL,CONTROLLER:SSL
inter.broker.listener.name=INTERNAL
controller.listener.names=CONTROLLER

ssl.keystore.type=PEM
ssl.keystore.location=%[7]s
ssl.truststore.type=PEM
ssl.truststore.location=%[8]s
listener.name.internal.ssl.client.auth=required
listener.name.controller.ssl.client.auth=required

sasl.enabled.mechanisms=SCRAM-SHA-256,SCRAM-SHA-512
listener.name.client.scram-sha-256.sasl.jaas.config=` + scramModule + ` required;
listener.name.client.scram-sha-512.sasl.jaas.config=` + scramModule + ` required;
sasl.scram.initial.users.file=%[9]s

authorizer.class.name=org.apache.kafka.metadata.authorizer.StandardAuthorizer
super.users=User:` + adminName + `;User:CN=` + adminName + `
node.principals=User:CN=` + NodeName + `

# Metrics and status pages need a listed certificate. /livez and /readyz need none.
# The console at this address takes the password or the certificate of any user.
admin.listeners=https://%[10]s
listener.name.admin.ssl.client.auth=requested
admin.principals=User:CN=` + adminName + `;User:CN=prometheus
`

const scramModule = "org.apache.kafka.common.security.scram.ScramLoginModule"

func (s *clusterSetup) serverProperties(n node, voter bool, dir string) []byte {
	bound := "" // every interface
	if n.onLoopback() {
		bound = n.hosts[0]
	}
	at := func(listener int) string { return net.JoinHostPort(bound, strconv.Itoa(n.port+listener)) }
	roles, listeners := "broker", "CLIENT://"+at(loginPort)+",INTERNAL://"+at(certificatePort)
	if voter {
		roles, listeners = "broker,controller", listeners+",CONTROLLER://"+at(controllerPort)
	}
	// Derive the admin port from the node's first port, so that nodes on the same machine do not collide.
	adminPort, adminHost := strconv.Itoa(n.port+defaultAdminPort-defaultPort), "127.0.0.1"
	if s.exposeAdmin {
		adminHost = bound
	}
	var text string
	if s.dataDir == "" {
		text += directoriesHint
	}
	if !s.hasStore() {
		text += backupHint
	}
	text += fmt.Sprintf(serverTemplate, n.id, roles, s.voterList(controllerPort, "@"), listeners,
		n.address(loginPort), n.address(certificatePort),
		escapedPath(dir, nodeKeyFile), escapedPath(dir, trustFile), escapedPath(dir, usersFile),
		net.JoinHostPort(adminHost, adminPort))
	if s.exposeAdmin {
		text += "console.enable=true\n"
	}
	if own := s.machineKeys(n); len(own) > 0 {
		text += "\n" + propertyLines("", own)
	}
	if s.hasStore() {
		text += fmt.Sprintf(backupTemplate, escaped(s.keys[storeKey]))
	}
	if strings.HasPrefix(s.keys[storeKey], "file:") {
		text += folderWindow
	}
	return []byte(withKeys(text, s.keys))
}

// withKeys sets keys in a file's text. It replaces a key's line, even a commented one, because the server warns of a
// key that is set twice. The principalKeys keep their members.
func withKeys(text string, keys map[string]string) string {
	rest := maps.Clone(keys)
	var out strings.Builder
	for line := range strings.Lines(text) {
		key, own, _ := strings.Cut(strings.TrimPrefix(line, "#"), "=")
		if value, set := rest[key]; set {
			if slices.Contains(principalKeys, key) {
				value = joinPrincipals(own, value)
			}
			line = key + "=" + escaped(value) + "\n"
			delete(rest, key)
		}
		out.WriteString(line)
	}
	if len(rest) > 0 {
		out.WriteString("\n# Keep these the same on all nodes.\n" + propertyLines("", rest))
	}
	return out.String()
}

// joinPrincipals returns the members of two lists, each once.
func joinPrincipals(first, second string) string {
	var all []string
	for principal := range strings.SplitSeq(first+";"+second, ";") {
		principal = strings.TrimSpace(principal)
		if principal != "" && !slices.Contains(all, principal) {
			all = append(all, principal)
		}
	}
	return strings.Join(all, ";")
}

// propertyLines returns a line for each key, sorted, with prefix before it.
func propertyLines(prefix string, keys map[string]string) (lines string) {
	for _, key := range slices.Sorted(maps.Keys(keys)) {
		lines += prefix + key + "=" + escaped(keys[key]) + "\n"
	}
	return lines
}

// javaProperties returns a client config for the strandline commands, Kafka's tools and the Java client, whose files
// lie in dir. With byPassword it logs in as the administrator, and needs its certificate for admin listeners.
func (s *clusterSetup) javaProperties(dir string, byPassword bool) []byte {
	login := fmt.Sprintf("bootstrap.servers=%s\nsecurity.protocol=SSL\n", s.voterList(certificatePort, ""))
	if byPassword {
		login = fmt.Sprintf(
			"bootstrap.servers=%s\nsecurity.protocol=SASL_SSL\nsasl.mechanism=%s\nsasl.jaas.config=%s required username=%q password=%q;\n",
			s.voterList(loginPort, ""),
			adminMechanism,
			scramModule,
			adminName,
			s.password,
		)
	}
	return fmt.Appendf(nil,
		"%sssl.truststore.type=PEM\nssl.truststore.location=%s\nssl.keystore.type=PEM\nssl.keystore.location=%s\n",
		login, escapedPath(dir, trustFile), escapedPath(dir, clientKeyFile))
}

// librdkafkaProperties returns a client config for `kcat -F`, which does not support escape sequences.
func (s *clusterSetup) librdkafkaProperties(dir string, byPassword bool) []byte {
	login := fmt.Sprintf("bootstrap.servers=%s\nsecurity.protocol=SSL\n", s.voterList(certificatePort, ""))
	if byPassword {
		login = fmt.Sprintf(
			"bootstrap.servers=%s\nsecurity.protocol=SASL_SSL\nsasl.mechanisms=%s\nsasl.username=%s\nsasl.password=%s\n",
			s.voterList(loginPort, ""),
			adminMechanism,
			adminName,
			s.password,
		)
	}
	return fmt.Appendf(nil, "%sssl.ca.location=%s\nssl.certificate.location=%[3]s\nssl.key.location=%[3]s\n",
		login, filepath.Join(dir, trustFile), filepath.Join(dir, clientKeyFile))
}

func escapedPath(dir, name string) string { return escaped(filepath.Join(dir, name)) }

// escaped writes non-ASCII characters as \uXXXX, because Java reads properties files as Latin-1.
func escaped(value string) string {
	var text strings.Builder
	for _, unit := range utf16.Encode([]rune(value)) {
		if unit < ' ' || unit > '~' || unit == '\\' {
			fmt.Fprintf(&text, `\u%04x`, unit)
		} else {
			text.WriteRune(rune(unit))
		}
	}
	return text.String()
}
