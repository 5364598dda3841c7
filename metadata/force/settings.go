package force

import (
	"cmp"
	"fmt"
	"net"
	"slices"
	"strconv"
	"strings"

	"strandline/internal/cluster"
	"strandline/metadata/config"
)

const usualControllerPort = 9093

// neededSettings returns what the node's configuration lacks for a configured voter. Replacements get their votes only
// from a controller whose file lists them, and found no cluster of their own only if their files list it.
func (s *Survey) neededSettings() (settings []string, votersSetting string) {
	b := &s.Broker
	settings = []string{}
	if !b.HasRole(config.RoleController) {
		settings = append(settings, "process.roles="+config.RoleBroker+","+config.RoleController)
	}
	voters := s.configuredVoters()
	own := s.ownEndpoint()
	if _, listens := b.ControllerListener(); !listens {
		own.Name = "CONTROLLER"
		if len(b.ControllerListeners) > 0 {
			own.Name = b.ControllerListeners[0]
		} else {
			settings = append(settings, "controller.listener.names="+own.Name)
		}
		own.Port = s.freePort(own.Host, voters)
		settings = append(settings, "listeners="+listenersWith(b, own))
	}
	if _, listed := b.Voter(b.NodeID); listed {
		return settings, ""
	}
	var entries []string
	for _, v := range voters {
		if v.ID != b.NodeID {
			entries = append(entries, fmt.Sprintf("%d@%s", v.ID, v.Address()))
		}
	}
	entries = append(entries, fmt.Sprintf("%d@%s", b.NodeID, own.Address()))
	votersSetting = "controller.quorum.voters=" + strings.Join(entries, ",")
	settings = append(settings, votersSetting)
	if len(b.BootstrapServers) > 0 {
		settings = append(settings, "controller.quorum.bootstrap.servers=")
	}
	return settings, votersSetting
}

// configuredVoters returns controller.quorum.voters, or else the voters at their registered addresses.
func (s *Survey) configuredVoters() (voters []config.Voter) {
	if len(s.Broker.Voters) > 0 {
		return s.Broker.Voters
	}
	for _, id := range s.Voters {
		e := s.registeredEndpoint(id)
		voters = append(voters, config.Voter{ID: int32(id), Host: e.Host, Port: e.Port})
	}
	return voters
}

// ownEndpoint returns where other nodes reach this one. The file may leave the host to be discovered at a start.
func (s *Survey) ownEndpoint() config.Endpoint {
	own := s.Broker.ControllerEndpoint()
	own.Host = cmp.Or(own.Host, s.registeredEndpoint(s.self()).Host)
	return own
}

func (s *Survey) registeredEndpoint(id cluster.BrokerID) config.Endpoint {
	node, _ := s.Image.Node(id)
	host, portText, _ := net.SplitHostPort(node.Address) // a node registers only an address that has been dialled
	port, _ := strconv.ParseInt(portText, 10, 32)
	return config.Endpoint{Host: host, Port: int32(port)}
}

// freePort returns the voters' port, or the next one that no known listener on the host has.
func (s *Survey) freePort(host string, voters []config.Voter) int32 {
	port := int32(usualControllerPort)
	if len(voters) > 0 {
		port = voters[0].Port
	}
	var taken []int32
	for _, v := range voters {
		if v.Host == host {
			taken = append(taken, v.Port)
		}
	}
	for _, l := range s.Broker.Listeners {
		taken = append(taken, l.Port)
	}
	for _, b := range s.Image.Brokers() {
		for _, l := range b.Listeners {
			if l.Host == host {
				taken = append(taken, l.Port)
			}
		}
	}
	for slices.Contains(taken, port) {
		port++
	}
	return port
}

// listenersWith returns the value of listeners with a further one. That binds the host of the inter-broker listener,
// since an advertised name may not be one of the machine's addresses.
func listenersWith(b *config.Broker, added config.Endpoint) string {
	var entries []string
	for _, l := range b.Listeners {
		entries = append(entries, l.Name+"://"+l.Address())
		if l.Name == b.InterBrokerListener {
			added.Host = l.Host
		}
	}
	return strings.Join(append(entries, added.Name+"://"+added.Address()), ",")
}
