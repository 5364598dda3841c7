package topiccreate

import (
	"context"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"

	"strandline/broker/partition"
	"strandline/integration/kit/memnet"
	"strandline/internal/cluster"
	"strandline/internal/peer"
	"strandline/metadata/command"
	"strandline/metadata/image"
	"strandline/metadata/request"
)

// world is a controller, and an image with the active brokers 1 and 2 and the topic t.
type world struct {
	img      *image.Image
	started  atomic.Int32 // brokers that count for a creation
	notify   atomic.Pointer[func(*image.Image, *image.Delta)]
	attempts int
	created  sync.Map
}

func newWorld(t *testing.T) *world {
	w, id, one := &world{img: image.Empty()}, cluster.TopicID{1}, []cluster.BrokerID{1}
	w.started.Store(1)
	apply := func(records ...command.Record) {
		var err error
		w.img, _, err = w.img.Apply(image.Position{Index: w.img.Index() + 1, Term: 1}, command.Command{
			Level:           1,
			ControllerEpoch: 1,
			Sequence:        w.img.Index(),
			Records:         records,
		})
		require.NoError(t, err)
	}
	apply(command.ControllerStarted{Node: 1}, command.TopicCreated{ID: id, Name: "t", Partitions: 1},
		command.PartitionsAdded{
			Topic:      id,
			Total:      1,
			Partitions: []command.NewPartition{{Leader: 1, Replicas: one, ISR: one}},
		})
	for _, id := range []cluster.BrokerID{1, 2} {
		apply(command.BrokerRegistered{ID: id})
		b, _ := w.img.Broker(id)
		apply(command.BrokerState{ID: id, Epoch: b.Epoch})
	}
	return w
}

func (w *world) Image() *image.Image           { return w.img }
func (w *world) CatchUp(context.Context) error { return nil }

func (w *world) Subscribe(fn func(*image.Image, *image.Delta)) func() {
	w.notify.Store(&fn)
	w.brokersChanged()
	return func() {}
}

func (w *world) brokersChanged() { (*w.notify.Load())(w.img, image.Diff(image.Empty(), w.img)) }

func (w *world) Submit(_ context.Context, req request.Request) (request.Result, error) {
	w.attempts++
	var r request.CreateTopicsResult
	for _, topic := range req.(request.CreateTopics).Topics {
		o := request.CreatedTopic{Name: topic.Name}
		if int32(topic.Replication) > w.started.Load() {
			o.Err = request.ErrBrokersPending
		} else if _, exists := w.created.LoadOrStore(topic.Name, true); exists {
			o.Err = request.ErrTopicExists
		}
		r.Topics = append(r.Topics, o)
	}
	return r, nil
}

// broker returns the Submitter of a broker that needs a time to lead a partition.
func (w *world) broker(t *testing.T, net *memnet.Net, id cluster.BrokerID, opening time.Duration) *Submitter {
	names := map[cluster.BrokerID]string{1: "a", 2: "b"}
	host := net.Host(names[id])
	l, err := host.Listen(":1")
	require.NoError(t, err)
	mesh := peer.New(host, peer.Identity{Node: id})
	clients := mesh.Split(l, peer.InterBroker, peer.Guard{})
	go func() { _, _ = clients.Accept() }()
	t.Cleanup(func() { _, _ = clients.Close(), mesh.Close() })
	mesh.ResolveBrokers(func(id cluster.BrokerID) (peer.Endpoint, bool) {
		return peer.Endpoint{Node: id, Address: names[id] + ":1"}, true
	})
	return New(Config{
		Self:       id,
		Metadata:   w,
		Controller: w,
		Mesh:       mesh,
		Timeout:    10 * time.Second,
		DiskFull:   func() bool { return false },
		AwaitLeadership: func(ctx context.Context, _ cluster.TopicPartition) bool {
			select {
			case <-time.After(opening):
			case <-ctx.Done():
			}
			return ctx.Err() == nil
		},
	})
}

func create(t *testing.T, s *Submitter, topics ...request.NewTopic) ([]request.CreatedTopic, time.Duration) {
	began := time.Now()
	result, err := s.Submit(t.Context(), request.CreateTopics{Topics: topics})
	require.NoError(t, err)
	return result.(request.CreateTopicsResult).Topics, time.Since(began)
}

func TestCreationWaitsForBrokersPerTopic(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		w, net := newWorld(t), memnet.New()
		s, _ := w.broker(t, net, 1, 0), w.broker(t, net, 2, 0)
		time.AfterFunc(300*time.Millisecond, func() {
			w.started.Store(2)
			w.brokersChanged()
		})
		outcomes, took := create(t, s, request.NewTopic{Name: "now", Replication: 1},
			request.NewTopic{Name: "late", Replication: 2})
		require.Equal(t, []request.CreatedTopic{{Name: "now"}, {Name: "late"}}, outcomes)
		require.InDelta(t, 300*time.Millisecond, took, float64(50*time.Millisecond), "the change wakes it")
		require.Equal(t, 3, w.attempts)

		time.AfterFunc(3*time.Second, func() { w.started.Store(3) })
		outcomes, took = create(t, s, request.NewTopic{Name: "never", Replication: 4},
			request.NewTopic{Name: "unannounced", Replication: 3})
		require.Equal(t, []request.CreatedTopic{
			{Name: "never", Err: request.ErrBrokersPending}, {Name: "unannounced"},
		}, outcomes)
		require.Less(t, took, 9*time.Second, "the client still reads the reason")
	})
}

func TestCreationWaitsForTheSlowestLeaderUpToALimit(t *testing.T) {
	const short, long = 100 * time.Millisecond, 400 * time.Millisecond
	for _, c := range []struct{ own, other, want time.Duration }{
		{short, long, long}, {long, short, long}, {0, time.Hour, awaitLeadersTimeout}, {time.Hour, 0, awaitLeadersTimeout},
	} {
		synctest.Test(t, func(t *testing.T) {
			w, net := newWorld(t), memnet.New()
			s, _ := w.broker(t, net, 1, c.own), w.broker(t, net, 2, c.other)
			_, took := create(t, s, request.NewTopic{Name: "t", Replication: 1})
			require.InDelta(t, c.want, took, float64(50*time.Millisecond))
			_, took = create(t, s, request.NewTopic{Name: "t", Replication: 1})
			require.Zero(t, took, "a refused creation does not wait")
		})
	}
}

func TestFullOrHungDiskRefusesBeforeSubmitting(t *testing.T) {
	yes := func() bool { return true }
	s := &Submitter{Config{DiskFull: yes, Hung: yes}}
	_, err := s.Submit(t.Context(), request.CreatePartitions{})
	require.ErrorIs(t, err, partition.ErrDiskFull)
	_, err = s.Submit(t.Context(), request.AlterConfigs{})
	require.ErrorIs(t, err, request.ErrNotController, "a full disk stops only creations")
}
