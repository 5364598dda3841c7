package recovery

import (
	"context"
	"fmt"
	"testing"
	"testing/synctest"

	"github.com/stretchr/testify/require"

	"strandline/broker/group"
	"strandline/integration/kit/memnet"
	"strandline/internal/cluster"
	"strandline/internal/peer"
	"strandline/metadata/command"
	"strandline/metadata/image"
)

func TestOffsetsReachTheirGroupsCoordinator(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		w, network := newWorld(t, "c", 3, nil), memnet.New()
		offsets, events := []group.CommitPartition{{Topic: "t", Offset: 7}}, make(chan string, 8)
		broker := func(id cluster.BrokerID) Coordinators {
			host := network.Host(fmt.Sprint("b", id))
			l, err := host.Listen(":1")
			require.NoError(t, err)
			c := Coordinators{
				Self:         id,
				Image:        func() *image.Image { return w.img },
				Mesh:         peer.New(host, peer.Identity{Node: id}),
				OffsetsTopic: "offsets",
				CreateTopic:  func(context.Context) {},
				CatchUp:      func(context.Context) error { events <- fmt.Sprint(id, " catches up"); return nil },
				Restore: func(_ context.Context, _ string, got []group.CommitPartition) error {
					events <- fmt.Sprint(id, " restores ", got[0].Offset)
					return nil
				},
			}
			c.Mesh.ResolveBrokers(func(to cluster.BrokerID) (peer.Endpoint, bool) {
				return peer.Endpoint{Node: to, Address: fmt.Sprintf("b%d:1", to)}, to != 3
			})
			c.Mesh.Split(l, peer.InterBroker, peer.Guard{})
			t.Cleanup(func() { require.NoError(t, c.Mesh.Close()) })
			c.RegisterHandler()
			return c
		}
		one := broker(1)
		broker(2)
		require.ErrorIs(t, one.RestoreOffsets(t.Context(), "g", offsets), group.ErrCoordinatorNotAvailable)

		one.CreateTopic = func(context.Context) {
			if _, exists := w.img.Topic("offsets"); exists {
				return
			}
			added := command.PartitionsAdded{Topic: idOf("offsets"), Total: 3}
			for leader := range cluster.BrokerID(3) {
				p := newPartition(3)
				p.Leader = leader + 1
				added.Partitions = append(added.Partitions, p)
			}
			w.do(command.TopicCreated{ID: added.Topic, Name: "offsets", Partitions: 3}, added)
		}
		// The groups c, a and b belong to the partitions 0, 1 and 2.
		require.NoError(t, one.RestoreOffsets(t.Context(), "c", offsets))
		require.NoError(t, one.RestoreOffsets(t.Context(), "a", offsets))
		require.ErrorIs(t, one.RestoreOffsets(t.Context(), "b", offsets), group.ErrCoordinatorNotAvailable)
		require.Equal(t, []string{"1 restores 7", "2 catches up", "2 restores 7"}, []string{<-events, <-events, <-events})
		require.Empty(t, events)
	})
}
