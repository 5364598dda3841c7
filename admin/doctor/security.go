package doctor

import (
	"net/url"
	"slices"
	"strings"

	"strandline/admin/report"
	"strandline/internal/finding"
	"strandline/metadata/config"
)

func (n Node) fileList(key string) (items []string) {
	for item := range strings.SplitSeq(n.fileValue(key), ",") {
		if item = strings.TrimSpace(item); item != "" {
			items = append(items, item)
		}
	}
	return items
}

// security reads only the node's file, because changes of its listeners at run time have no effect.
func (n Node) security() *config.Broker {
	b, _ := config.ParseListenerSecurity(n.Config.Static) // the node has started with these keys
	return b
}

// onLoopback reports whether only its own machine reaches an HTTP listener.
func onLoopback(address string) bool {
	u, err := url.Parse(address)
	return err == nil && config.IsLoopback(u.Hostname())
}

// openAdminAddresses returns the admin listeners that other machines can use without a login. openConsoleAddresses and
// openRegistryAddresses do the same for the console and the schema registry.
func (n Node) openAdminAddresses() []string {
	all := n.fileList("admin.listeners")
	// A node refuses an https address without some way to log in, which then protects all its addresses.
	hasHTTPS := slices.ContainsFunc(all, func(address string) bool {
		return strings.HasPrefix(strings.ToLower(address), "https:")
	})
	if hasHTTPS || n.fileValue("admin.token") != "" || n.security().HasLogins() {
		return nil
	}
	return slices.DeleteFunc(all, onLoopback)
}

func (n Node) openConsoleAddresses() []string {
	if !n.Broker || n.security().Secured() || !strings.EqualFold(n.fileValue("console.enable"), config.ConsoleOn) {
		return nil
	}
	return n.openAdminAddresses() // their login protects a console that has none of its own
}

func (n Node) openRegistryAddresses() []string {
	if !n.Broker || n.security().Secured() {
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
	reachable := slices.ContainsFunc(n.security().Listeners, func(l config.Endpoint) bool {
		return !config.IsLoopback(l.Host)
	})
	return !hasPeers && !reachable && len(n.openConsoleAddresses())+len(n.openRegistryAddresses()) == 0
}

// exposure collects what the nodes offer to anyone who reaches them.
type exposure struct{ clients, nodes, admin, console, readOnlyConsole, registry, users nodesByText }

func (x exposure) addKafkaListeners(n Node) {
	transition := n.fileValue("node.security.transition")
	var reachable, hasLogins bool
	b := n.security()
	for _, l := range b.Listeners {
		if config.IsLoopback(l.Host) {
			continue
		}
		reachable = true
		address, forControllers := l.Name+"://"+l.Address(), b.IsControllerListener(l.Name)
		switch {
		case forControllers && !b.Authenticates(l.Name):
			x.nodes.add(address, n.ID)
		case forControllers:
		case b.AdmitsAnyClient(l.Name):
			x.clients.add(address, n.ID)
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
