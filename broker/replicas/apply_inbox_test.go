package replicas

import (
	"testing"

	"github.com/stretchr/testify/require"

	"strandline/metadata/image"
)

func TestOnlyItsOwnRegistrationMakesABrokerCheckEveryReplica(t *testing.T) {
	inbox := changeInbox{self: 1, kick: make(chan struct{}, 1)}
	for _, b := range []*image.Broker{{ID: 1}, {ID: 2}} {
		for _, change := range []image.BrokerChange{{New: b}, {Old: b, New: b}, {Old: b}} {
			img := image.Empty()
			inbox.onImage(img, &image.Delta{From: img, To: img, Brokers: []image.BrokerChange{change}})
			require.Equal(t, b.ID == inbox.self, inbox.take().all)
		}
	}
}
