package config

import (
	"fmt"
	"net"
	"os"
	"slices"
	"strconv"
	"strings"
)

// The values of process.roles.
const (
	RoleBroker     = "broker"
	RoleController = "controller"
)

const (
	votersKey    = "controller.quorum.voters"
	bootstrapKey = "controller.quorum.bootstrap.servers"
)

// Address returns host:port.
func (e Endpoint) Address() string { return net.JoinHostPort(e.Host, strconv.Itoa(int(e.Port))) }

// Address returns host:port.
func (v Voter) Address() string { return Endpoint{Host: v.Host, Port: v.Port}.Address() }

// HasRole reports whether process.roles has the role.
func (b *Broker) HasRole(role string) bool { return slices.Contains(b.Roles, role) }

// ConfiguredVoters is the number of voters that the configuration names, at least 1.
// Without controller.quorum.voters, the bootstrap servers count.
func (b *Broker) ConfiguredVoters() int {
	if len(b.Voters) > 0 {
		return len(b.Voters)
	}
	return max(1, len(b.BootstrapServers))
}

// Voter finds a node in controller.quorum.voters.
func (b *Broker) Voter(id int32) (Voter, bool) {
	if i := slices.IndexFunc(b.Voters, func(v Voter) bool { return v.ID == id }); i >= 0 {
		return b.Voters[i], true
	}
	return Voter{}, false
}

// Peers returns the addresses that the configuration gives for other nodes. A lone
// broker has none.
func (b *Broker) Peers() []string {
	var peers []string
	for _, v := range b.Voters {
		if v.ID != b.NodeID {
			peers = append(peers, v.Address())
		}
	}
	return append(peers, b.BootstrapServers...)
}

func findEndpoint(list []Endpoint, names ...string) (Endpoint, bool) {
	for _, name := range names {
		if i := slices.IndexFunc(list, func(e Endpoint) bool { return e.Name == name }); i >= 0 {
			return list[i], true
		}
	}
	return Endpoint{}, false
}

// ControllerListener returns the controller listener that this node binds, if any.
func (b *Broker) ControllerListener() (Endpoint, bool) {
	return findEndpoint(b.Listeners, b.ControllerListeners...)
}

// ControllerEndpoint returns the endpoint at which this node receives Raft and controller traffic: its controller
// listener, or else its inter-broker listener. Host is empty if the configuration does not give one.
func (b *Broker) ControllerEndpoint() Endpoint {
	interBroker, _ := findEndpoint(b.AdvertisedListeners, b.InterBrokerListener)
	e, ok := b.ControllerListener()
	if !ok {
		return interBroker
	}
	if v, ok := b.Voter(b.NodeID); ok {
		return Endpoint{Name: e.Name, Host: v.Host, Port: v.Port}
	}
	if b.AdvertisedController.Port != 0 {
		e.Port = b.AdvertisedController.Port
	}
	switch {
	case !isWildcardHost(b.AdvertisedController.Host):
		e.Host = b.AdvertisedController.Host
	case isWildcardHost(e.Host):
		e.Host = interBroker.Host
	}
	return e
}

// ControllerAddress is ControllerEndpoint as host:port.
func (b *Broker) ControllerAddress() string { return b.ControllerEndpoint().Address() }

func parseVoters(b *Broker, v values) error {
	for _, s := range v.list(votersKey) {
		id, at, ok := strings.Cut(s, "@")
		var voter Voter
		_, idErr := fmt.Sscanf(id, "%d", &voter.ID)
		host, port, err := splitHostPort(at)
		if !ok || idErr != nil || voter.ID < 0 || err != nil || host == "" || port == 0 {
			return keyErr(votersKey, "%s: %q is not of the form id@host:port", votersKey, s)
		}
		voter.Host, voter.Port = host, port
		for _, other := range b.Voters {
			if other.ID == voter.ID {
				return keyErr(votersKey, "%s: node %d is named twice; give each voter its own id", votersKey, voter.ID)
			}
			if other.Address() == voter.Address() {
				return keyErr(votersKey, "%s: nodes %d and %d are both at %s; give each voter its own address",
					votersKey, other.ID, voter.ID, at)
			}
		}
		b.Voters = append(b.Voters, voter)
	}
	return nil
}

// parseBootstrapServers reads controller.quorum.bootstrap.servers. It ignores a list that names
// only this node, as Apache Kafka's sample configuration does.
func parseBootstrapServers(b *Broker, v values, advertised []Endpoint) error {
	var servers []string
	others := false
	for _, s := range v.list(bootstrapKey) {
		if _, at, ok := strings.Cut(s, "://"); ok {
			s = at
		}
		host, port, err := splitHostPort(s[strings.IndexByte(s, '@')+1:])
		if err != nil {
			return keyErr(bootstrapKey, "%s: %q is not of the form host:port", bootstrapKey, s)
		}
		e := Endpoint{Host: host, Port: port}
		servers = append(servers, e.Address())
		others = others || !b.isSelf(e, advertised)
	}
	if others || (len(servers) > 1 && len(b.Voters) == 0) {
		b.BootstrapServers = servers
	}
	if !b.HasRole(RoleController) && len(b.Peers()) == 0 {
		return keyErr("process.roles",
			"process.roles=broker needs controllers to join: name them in %s, or use broker,controller to run alone",
			votersKey)
	}
	return nil
}

// isSelf reports whether the configuration shows that a bootstrap server is this node.
func (b *Broker) isSelf(server Endpoint, advertised []Endpoint) bool {
	if !b.HasRole(RoleController) {
		return false
	}
	if v, ok := b.Voter(b.NodeID); (ok && v.Address() == server.Address()) ||
		b.AdvertisedController.Address() == server.Address() {
		return true
	}
	l, listens := b.ControllerListener()
	if listens && l.Port != server.Port {
		return false
	}
	if !isWildcardHost(l.Host) {
		return l.Host == server.Host ||
			(IsLoopback(l.Host) && IsLoopback(server.Host) && (l.Host == "localhost" || server.Host == "localhost"))
	}
	machine, _ := os.Hostname() // after an error the name is empty, which is harmless
	return IsLoopback(server.Host) || isWildcardHost(server.Host) || server.Host == machine ||
		slices.ContainsFunc(advertised, func(e Endpoint) bool { return e.Host == server.Host })
}

// checkClusterSettings checks roles, voters and listeners against each other.
func checkClusterSettings(b *Broker) error {
	own, votes := b.Voter(b.NodeID)
	_, listens := b.ControllerListener()
	switch {
	case votes && !b.HasRole(RoleController):
		return keyErr("process.roles",
			"process.roles=broker, but node.id=%d is in %s: use broker,controller, or a node.id that is not a voter's",
			b.NodeID, votersKey)
	case listens || (b.HasRole(RoleBroker) && (!votes || len(b.Voters) == 1)):
		return checkReachableAddresses(b)
	case !votes:
		own.Port = 9093
	}
	if len(b.ControllerListeners) == 0 {
		return keyErr("controller.listener.names",
			"process.roles has controller, but controller.listener.names is not set: "+
				"add controller.listener.names=CONTROLLER, and CONTROLLER://:%d to listeners", own.Port)
	}
	return keyErr("listeners",
		"listeners lacks the controller listener that controller.listener.names asks for: add %s://:%d to listeners",
		b.ControllerListeners[0], own.Port)
}

// checkReachableAddresses refuses addresses that nodes on other machines cannot use.
func checkReachableAddresses(b *Broker) error {
	own := b.ControllerEndpoint()
	interBroker, _ := findEndpoint(b.AdvertisedListeners, b.InterBrokerListener)
	for _, v := range b.Voters {
		if isWildcardHost(v.Host) && len(b.Peers()) > 0 {
			return keyErr(votersKey, "%s: %s is no address to connect to; name the host of node %d", votersKey, v.Host, v.ID)
		}
		if v.ID == b.NodeID || IsLoopback(v.Host) || v.Host == own.Host {
			continue
		}
		for _, e := range []Endpoint{own, interBroker} {
			if IsLoopback(e.Host) {
				return keyErr("advertised.listeners", "listener %s is advertised as %s, which node %d on %s cannot reach: "+
					"name this machine's address in listeners, advertised.listeners and %s", e.Name, e.Address(), v.ID,
					v.Host, votersKey)
			}
		}
	}
	return nil
}
