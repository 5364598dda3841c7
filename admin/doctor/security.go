package doctor

import (
	"cmp"
	"net"
	"slices"
	"strings"

	"strandline/admin/report"
	"strandline/internal/finding"
	"strandline/metadata/config"
)

// listener is one of a node's Kafka listeners.
type listener struct {
	address    string // as in the key listeners
	protocol   string
	clientAuth string // ssl.client.auth
	controller bool
}

// admitsAnyClient reports whether a client can do without a login and without a certificate.
func (l listener) admitsAnyClient() bool {
	return l.protocol == config.Plaintext || (l.protocol == config.SSL && l.clientAuth != "required")
}

// admitsAnyNode is admitsAnyClient for nodes, which must show a certificate even if it is only requested.
func (l listener) admitsAnyNode() bool { return l.admitsAnyClient() && l.clientAuth != "requested" }

func (n Node) fileList(key string) (items []string) {
	for item := range strings.SplitSeq(n.fileValue(key), ",") {
		if item = strings.TrimSpace(item); item != "" {
			items = append(items, item)
		}
	}
	return items
}

// protocolOf returns the security protocol of the listener with that name.
func (n Node) protocolOf(listenerName string) string {
	for _, pair := range n.fileList("listener.security.protocol.map") {
		name, protocol, _ := strings.Cut(strings.ToUpper(pair), ":")
		if strings.EqualFold(strings.TrimSpace(name), listenerName) {
			return strings.TrimSpace(protocol)
		}
	}
	return config.Plaintext
}

// listeners reads only the node's file, because changes of these keys at run time have no effect.
func (n Node) listeners() (all []listener) {
	for _, address := range n.fileList("listeners") {
		name, _, _ := strings.Cut(strings.ToUpper(address), "://")
		l := listener{address: address, protocol: n.protocolOf(name)}
		l.controller = slices.ContainsFunc(n.fileList("controller.listener.names"), func(other string) bool {
			return strings.EqualFold(name, other)
		})
		if l.protocol == config.SSL {
			own := n.fileValue("listener.name." + strings.ToLower(name) + ".ssl.client.auth")
			l.clientAuth = strings.ToLower(cmp.Or(own, n.fileValue("ssl.client.auth")))
		}
		all = append(all, l)
	}
	return all
}

// onLoopback reports whether only its own machine reaches an address of the form NAME://host:port. A host name other
// than localhost may resolve to anything.
func onLoopback(address string) bool {
	_, hostAndPort, _ := strings.Cut(address, "://")
	host, _, _ := net.SplitHostPort(strings.TrimSuffix(hostAndPort, "/"))
	return config.IsLoopback(host)
}

// secured is config.Broker.Secured. The console and the registry of such a node ask for a login.
func (n Node) secured() bool {
	return slices.ContainsFunc(n.listeners(), func(l listener) bool { return l.protocol != config.Plaintext }) ||
		slices.ContainsFunc(n.fileList("controller.listener.names"), func(name string) bool {
			return n.protocolOf(name) != config.Plaintext
		})
}

// hasLogins is config.Broker.HasLogins. The admin listener of such a node asks for a login.
func (n Node) hasLogins() bool {
	return slices.ContainsFunc(n.listeners(), func(l listener) bool {
		return !l.admitsAnyNode() && (!l.controller || !n.Broker)
	})
}

// openAdminAddresses returns the admin listeners that other machines can use without a login. openConsoleAddresses and
// openRegistryAddresses do the same for the console and the schema registry.
func (n Node) openAdminAddresses() []string {
	all := n.fileList("admin.listeners")
	// A node refuses an https address without some way to log in, which then protects all its addresses.
	hasHTTPS := slices.ContainsFunc(all, func(address string) bool {
		return strings.HasPrefix(strings.ToLower(address), "https:")
	})
	if hasHTTPS || n.fileValue("admin.token") != "" || n.hasLogins() {
		return nil
	}
	return slices.DeleteFunc(all, onLoopback)
}

func (n Node) openConsoleAddresses() []string {
	if !n.Broker || n.secured() || !strings.EqualFold(n.fileValue("console.enable"), config.ConsoleOn) {
		return nil
	}
	return n.openAdminAddresses() // their login protects a console that has none of its own
}

func (n Node) openRegistryAddresses() []string {
	if !n.Broker || n.secured() {
		return nil
	}
	return slices.DeleteFunc(n.fileList("schema.registry.listeners"), onLoopback)
}

// isLocal returns the value of Report.Local.
func isLocal(f *Facts) bool {
	if len(f.Nodes) != 1 || f.Nodes[0].Config == nil {
		return false
	}
	n := f.Nodes[0]
	// The other nodes of a cluster may be stopped, or may not have joined yet.
	hasPeers := len(n.fileList("controller.quorum.voters")) > 1 ||
		len(n.fileList("controller.quorum.bootstrap.servers")) > 1
	reachable := slices.ContainsFunc(n.listeners(), func(l listener) bool { return !onLoopback(l.address) })
	return !hasPeers && !reachable && len(n.openConsoleAddresses())+len(n.openRegistryAddresses()) == 0
}

// exposure collects what the nodes offer to anyone who reaches them.
type exposure struct{ clients, nodes, admin, console, readOnlyConsole, registry, users nodesByText }

func (x exposure) addKafkaListeners(n Node) {
	transition := n.fileValue("node.security.transition")
	var reachable, hasLogins bool
	for _, l := range n.listeners() {
		if onLoopback(l.address) {
			continue
		}
		reachable = true
		switch {
		case l.controller && l.admitsAnyNode():
			x.nodes.add(l.address, n.ID)
		case l.controller:
		case l.admitsAnyClient():
			x.clients.add(l.address, n.ID)
		default:
			hasLogins = true
		}
	}
	if reachable && (config.Nodes{Transition: transition}).AcceptsPlaintext() {
		x.nodes.add("node.security.transition="+transition, n.ID)
	}
	switch {
	case !hasLogins:
	case n.fileValue("authorizer.class.name") == "":
		x.users.add("authorizer.class.name is not set", n.ID)
	case n.fileValue("authorizer.report.only") == "true":
		x.users.add("authorizer.report.only=true", n.ID)
	}
}

func (x exposure) addHTTPListeners(n Node) {
	for _, address := range n.openAdminAddresses() {
		x.admin.add(address, n.ID)
	}
	console := x.console
	if strings.EqualFold(n.fileValue("console.read.only"), "true") {
		console = x.readOnlyConsole
	}
	for _, address := range n.openConsoleAddresses() {
		console.add(address, n.ID)
	}
	for _, address := range n.openRegistryAddresses() {
		x.registry.add(address, n.ID)
	}
}

const (
	securingGuide = `See "Securing a running cluster" in docs/security.md.`
	consoleRemedy = "Set console.enable=auto, which serves it only on loopback, or secure the client listeners, " +
		"whose logins it takes. " + securingGuide
)

func (e *examination) checkSecurity() {
	x := exposure{nodesByText{}, nodesByText{}, nodesByText{}, nodesByText{}, nodesByText{}, nodesByText{}, nodesByText{}}
	for _, n := range e.nodesWithConfig() {
		x.addKafkaListeners(n)
		x.addHTTPListeners(n)
	}
	e.addDetailed(x.clients, Finding{
		Code:   codeClientListenerOpen,
		Text:   "Whoever reaches these listeners is admitted without a login or a certificate.",
		Remedy: "Give them SASL or ssl.client.auth=required. " + securingGuide,
	})
	e.addDetailed(x.console, Finding{
		Code:   codeConsoleOpen,
		Text:   "Whoever reaches these consoles is admitted without a login, and can read, write and delete as a client can.",
		Remedy: consoleRemedy,
	})
	e.addDetailed(x.readOnlyConsole, Finding{
		Code:   codeReadOnlyConsoleOpen,
		Text:   "Whoever reaches these read-only consoles is admitted without a login, and can read records and settings.",
		Remedy: consoleRemedy,
	})
	e.addDetailed(x.nodes, Finding{
		Code:   codeNodeListenerOpen,
		Text:   "Any program that reaches these nodes can act as a node, and so change all data.",
		Remedy: "Give the controller listener SASL or ssl.client.auth=required, and remove node.security.transition.",
	})
	e.addDetailed(x.admin, Finding{
		Code: codeAdminListenerOpen,
		Text: "Whoever reaches these admin listeners can read metrics and status, which name all topics.",
		Remedy: "Give admin.listeners a loopback address, secure the client listeners, or set admin.token. " +
			"The console then needs that token too, and answers browsers with 401.",
	})
	e.addDetailed(x.registry, Finding{
		Code:   codeRegistryListenerOpen,
		Text:   "Whoever reaches these schema registries can change and delete schemas.",
		Remedy: "Secure the client listeners, whose logins the registry takes, or give it a loopback address.",
	})
	// Consoles and registries take the logins of their node's client listeners.
	for _, code := range []finding.Code{codeConsoleOpen, codeReadOnlyConsoleOpen, codeRegistryListenerOpen} {
		if isSubset(e.found[code].Nodes, x.clients.nodes()) {
			e.followsFrom(code, codeClientListenerOpen)
		}
	}
	e.addDetailed(x.users, Finding{
		Code:   codeNoACLs,
		Text:   "Every user who logs in may read, write and delete all data.",
		Remedy: "Set authorizer.class.name and super.users, grant rights, and remove authorizer.report.only.",
	})
	const renewal = "Replace the certificate's file, which the node reloads. " +
		"For one of `strandline security init`, remove the old file and run that again."
	e.addDetailed(e.statusNotes(report.CertificateExpired), Finding{
		Code:   report.CertificateExpired,
		Text:   "New connections fail where a certificate has expired.",
		Remedy: renewal,
	})
	e.addDetailed(e.statusNotes(report.CertificateExpiring), Finding{
		Code:   report.CertificateExpiring,
		Text:   "New connections will fail once a certificate expires.",
		Remedy: renewal,
	})
}
