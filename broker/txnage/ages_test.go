package txnage

import (
	"context"
	"fmt"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"

	"strandline/broker/storage/producerstate"
	"strandline/broker/txn"
	"strandline/integration/kit/images"
	"strandline/integration/kit/memnet"
	"strandline/internal/cluster"
	"strandline/internal/peer"
	"strandline/metadata/command"
)

func TestAgesComeFromTheCoordinators(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		meta, network := images.New(t), memnet.New()
		broker := func(id cluster.BrokerID) *peer.Mesh {
			meta.AddBroker(command.BrokerRegistered{ID: id})
			host := network.Host(fmt.Sprint("b", id))
			l, err := host.Listen(":1")
			require.NoError(t, err)
			m := peer.New(host, peer.Identity{Node: id})
			m.Split(l, peer.InterBroker, peer.Guard{})
			m.ResolveBrokers(func(to cluster.BrokerID) (peer.Endpoint, bool) {
				return peer.Endpoint{Node: to, Address: fmt.Sprintf("b%d:1", to)}, true
			})
			t.Cleanup(func() { require.NoError(t, m.Close()) })
			return m
		}
		coordinator := func(id cluster.BrokerID, ages ByProducer) *Ages {
			answer := func() ByProducer { return ages }
			return New(Config{Mesh: broker(id), Image: meta.Image, Coordinated: answer, Now: time.Now})
		}
		ages := coordinator(1, ByProducer{10: time.Minute})
		coordinator(2, ByProducer{20: time.Hour})
		hang := func(ctx context.Context, _ peer.Identity, _ struct{}) (ByProducer, error) {
			<-ctx.Done()
			return nil, ctx.Err()
		}
		peer.Handle(broker(3), method, peer.InterBroker, hang)
		meta.AddTopic(command.TopicCreated{Name: txn.Topic}, images.Healthy(1), images.Healthy(2), images.Healthy(3))

		seen := time.Now().Add(-time.Second)
		ageOf := func(id cluster.ProducerID) time.Duration {
			return ages.Of(producerstate.OpenTxn{ProducerID: id, Since: seen})
		}
		require.Equal(t, time.Second, ageOf(20|producerstate.MirroredBit), "nobody is asked")
		require.Equal(t, time.Hour+askTimeout, ageOf(20))
		require.Equal(t, time.Minute+askTimeout, ageOf(10))
		require.Equal(t, time.Second+askTimeout, ageOf(30), "a silent coordinator delays a report once")
		seen = time.Now()
		require.Zero(t, ageOf(20), "the producer's next transaction does not inherit the age")
	})
}
