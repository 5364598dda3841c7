package config

import "strings"

// Values of console.enable.
const (
	ConsoleAuto = "auto"
	ConsoleOn   = "true"
	ConsoleOff  = "false"
)

// Console holds the settings of the web console.
type Console struct {
	Enable   string
	ReadOnly bool
	Hosts    []string
}

func consoleKeys() []Key {
	return []Key{
		def("console.enable", String, ConsoleAuto, oneOf{ConsoleAuto, ConsoleOn, ConsoleOff},
			"Whether the admin listener serves the web console. auto serves it only on the loopback addresses of admin.listeners, and true on all of them.").ours(),
		def("console.read.only", Bool, "false", nil, "Whether this node's console refuses every action, whatever the user's rights.").ours(),
		def("console.hosts", List, "", nil,
			"Further host names for the console, and for all paths of a loopback admin listener without credentials. IP addresses, localhost, the machine's name and the hosts of its listeners need no entry.").ours(),
	}
}

func console(b *Broker, v values) error {
	b.Console = Console{Enable: v.text("console.enable"), ReadOnly: v.bool("console.read.only"), Hosts: v.list("console.hosts")}
	for _, host := range b.Console.Hosts {
		if strings.ContainsAny(host, ":/* ") {
			return keyErr("console.hosts", "console.hosts: %q is no host name; write it without a scheme, a port or a wildcard", host)
		}
	}
	return nil
}
