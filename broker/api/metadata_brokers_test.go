package api

import (
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kmsg"

	"strandline/broker/extension"
	"strandline/broker/wire"
	"strandline/internal/cluster"
	"strandline/metadata/command"
	"strandline/metadata/config"
	"strandline/metadata/image"
	"strandline/metadata/request"
)

type imageOnly struct {
	Cluster
	img *image.Image
}

func (i *imageOnly) Image() *image.Image { return i.img }

func TestMetadataListsAFencedBrokerForOneSession(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		const session = 4 * time.Second
		c, sequence := &imageOnly{img: image.Empty()}, uint64(0)
		h := New(Config{Cluster: c, Broker: config.Broker{SessionTimeout: session}})
		defer func() { require.NoError(t, h.Close()) }()
		apply := func(records ...command.Record) {
			img, _, err := c.img.Apply(image.Position{Index: sequence + 1, Term: 1},
				command.Command{Level: command.Level, ControllerEpoch: 1, Sequence: sequence, TimeMs: 1, Records: records})
			require.NoError(t, err)
			c.img, sequence = img, sequence+1
		}
		register := func(id cluster.BrokerID) {
			apply(command.BrokerRegistered{
				ID:        id,
				Listeners: []request.Listener{{Name: "PLAINTEXT", Host: "127.0.0.1", Port: 9092}},
			})
			h.BrokersChanged()
		}
		fence := func(fenced bool) {
			b, _ := c.img.Broker(1)
			apply(command.BrokerState{ID: 1, Epoch: b.Epoch, Fenced: fenced})
		}
		ask := func(clientID string) *kmsg.MetadataResponse {
			return h.metadata(t.Context(), call{
				Conn:    &Conn{Listener: "PLAINTEXT"},
				Request: wire.Request{ClientID: []byte(clientID)},
			}, kmsg.NewPtrMetadataRequest())
		}
		apply(command.ControllerStarted{Node: 1}, command.ClusterCreated{ClusterID: "c"})
		register(1)
		register(2) // never unfenced, so never listed
		fence(false)
		h.BrokersChanged()
		fence(true)
		h.BrokersChanged()
		require.Empty(t, ask("app").Brokers, "before transactions are in use")

		apply(
			command.TopicCreated{ID: cluster.TopicID{1}, Name: cluster.TransactionsTopic, Partitions: 1},
			command.PartitionsAdded{
				Topic:      cluster.TopicID{1},
				Total:      1,
				Partitions: []command.NewPartition{{Replicas: []cluster.BrokerID{1}, ISR: []cluster.BrokerID{1}, Leader: 1}},
			},
		)
		for range 2 {
			fence(false)
			h.BrokersChanged()
			<-time.After(2 * session)
			require.Len(t, ask(extension.CLIClientID).Brokers, 1)
			fence(true)
			require.Len(t, ask("app").Brokers, 1, "the image is ahead of the notification")
			h.BrokersChanged()
			<-time.After(session - time.Millisecond)
			register(1) // a restart neither ends nor extends the time
			require.Len(t, ask("app").Brokers, 1)
			require.EqualValues(t, cluster.NoBroker, ask("app").ControllerID)
			require.Empty(t, ask(extension.CLIClientID).Brokers)
			<-time.After(time.Millisecond)
			require.Empty(t, ask("app").Brokers)
		}
	})
}
