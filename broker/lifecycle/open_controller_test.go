package lifecycle

import (
	"testing"

	"github.com/stretchr/testify/require"

	"strandline/internal/cluster"
	"strandline/metadata/command"
	"strandline/metadata/config"
	"strandline/metadata/request"
)

func TestAControllerOfSecuredBrokersListensInPlaintextOnlyOnPurpose(t *testing.T) {
	broker := func(id cluster.BrokerID, protocol, transition string) command.Record {
		b := config.Broker{
			ControllerListeners: []string{"CONTROLLER"},
			SecurityProtocols:   map[string]string{"CONTROLLER": protocol},
			Nodes:               config.Nodes{Transition: transition},
		}
		registered := command.BrokerRegistered{ID: id, Features: map[string]request.FeatureRange{}}
		if b.DialsOnlySecuredControllers() {
			registered.Features[config.SecuredQuorumFeature] = request.FeatureRange{}
		}
		return registered
	}
	secured := []command.Record{broker(2, config.SASLSSL, config.TransitionNone)}
	for name, c := range map[string]struct {
		brokers []command.Record
		keys    string
		refused bool
	}{
		"lost settings":    {secured, "listeners=CONTROLLER://:9093", true},
		"on loopback":      {secured, "listeners=CONTROLLER://localhost:9093", false},
		"the remedy":       {secured, "listeners=CONTROLLER://:9093 node.principals=User:ANONYMOUS", false},
		"on the way back":  {secured, "listeners=CONTROLLER://:9093 node.security.transition=accept", false},
		"no broker yet":    {nil, "listeners=CONTROLLER://:9093", false},
		"an open broker":   {append(secured, broker(3, config.Plaintext, config.TransitionNone)), "listeners=CONTROLLER://:9093", false},
		"a moving cluster": {[]command.Record{broker(2, config.SASLSSL, config.TransitionAccept)}, "listeners=CONTROLLER://:9093", false},
	} {
		b, _, err := config.ParseBroker(keysOf("node.id=1 process.roles=controller controller.listener.names=CONTROLLER " +
			"controller.quorum.voters=1@localhost:9093 " + c.keys))
		require.NoError(t, err, name)
		err = CheckControllerSecured(imageOf(t, c.brokers...), &b)
		require.Equal(t, c.refused, err != nil, "%s: %v", name, err)
	}
}
