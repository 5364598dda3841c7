package sim

import (
	"math/rand/v2"

	"strandline/broker/replication"
	"strandline/integration/kit/memnet"
)

// breakFetch breaks one of a machine's connections to its leaders, in one of three ways.
func breakFetch(network *memnet.Net, host string, rng *rand.Rand) {
	open := network.Dialled(host, `"stream":"`+replication.FetchStreamKind)
	if len(open) == 0 {
		return
	}
	victim := open[rng.IntN(len(open))]
	ways := []func(){victim.Reset, victim.ResetDialler, victim.Stall}
	ways[rng.IntN(len(ways))]()
}
