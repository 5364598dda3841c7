// Package images builds metadata images for unit tests, without a controller.
package images

import (
	"sync"
	"testing"

	"github.com/stretchr/testify/require"

	"strandline/internal/cluster"
	"strandline/metadata/command"
	"strandline/metadata/image"
)

// Builder holds the latest image of a cluster. Apply and Image may be called concurrently.
type Builder struct {
	t   testing.TB
	mu  sync.Mutex
	img *image.Image
}

// New returns a cluster at the latest format level, without brokers. Node 1 is its controller.
func New(t testing.TB) *Builder {
	b := &Builder{t: t, img: image.Empty()}
	b.Apply(command.ControllerStarted{Node: 1}, command.ClusterCreated{ClusterID: "c"})
	b.Apply(image.Empty().BaseLevelRecords()...)
	return b
}

// Of returns the image after a first command with exactly these records.
func Of(t testing.TB, records ...command.Record) *image.Image {
	b := &Builder{t: t, img: image.Empty()}
	b.Apply(records...)
	return b.Image()
}

// With returns New's cluster after one more command.
func With(t testing.TB, records ...command.Record) *image.Image {
	b := New(t)
	b.Apply(records...)
	return b.Image()
}

// Image returns the latest image.
func (b *Builder) Image() *image.Image {
	b.mu.Lock()
	defer b.mu.Unlock()
	return b.img
}

// Apply applies records as one command. A refusal fails the test.
func (b *Builder) Apply(records ...command.Record) {
	b.mu.Lock()
	defer b.mu.Unlock()
	c := command.Command{Level: b.img.Level(), ControllerEpoch: 1, Sequence: b.img.Index(), Records: records}
	img, _, err := b.img.Apply(image.Position{Index: b.img.Index() + 1, Term: 1}, c)
	require.NoError(b.t, err)
	b.img = img
}

// Dirs returns the log directories that AddBroker gives a broker.
func Dirs(id cluster.BrokerID) []cluster.DirectoryID {
	return []cluster.DirectoryID{{1, byte(id)}, {2, byte(id)}}
}

// AddBroker registers an active broker with two log directories.
func (b *Builder) AddBroker(r command.BrokerRegistered) {
	r.LogDirs = Dirs(r.ID)
	b.Apply(r)
	b.SetBroker(command.BrokerState{ID: r.ID})
}

// SetBroker changes the state of a registered broker. It fills in the broker epoch.
func (b *Builder) SetBroker(s command.BrokerState) {
	broker, _ := b.Image().Broker(s.ID)
	s.Epoch = broker.Epoch
	b.Apply(s)
}

// Healthy returns a partition whose replicas are all in sync. The first one leads.
func Healthy(replicas ...cluster.BrokerID) image.Partition {
	return image.Partition{Leader: replicas[0], Replicas: replicas, ISR: replicas, MinISR: 1}
}

// AddTopic creates a topic with a new id, and returns its first partition.
func (b *Builder) AddTopic(t command.TopicCreated, partitions ...image.Partition) cluster.TopicPartition {
	index := b.Image().Index()
	t.ID, t.Partitions = cluster.TopicID{1, byte(index >> 8), byte(index)}, int32(len(partitions))
	changed := command.PartitionsChanged{Topic: t.ID}
	for i, p := range partitions {
		changed.Changes = append(changed.Changes, change(int32(i), &image.Partition{}, p))
	}
	b.Apply(t, command.PartitionsAdded{
		Topic:      t.ID,
		Total:      t.Partitions,
		Partitions: make([]command.NewPartition, t.Partitions),
	}, changed)
	return cluster.TopicPartition{Topic: t.ID}
}

// SetPartition replaces a partition's leader, replicas and ISR, in the next leader epoch.
func (b *Builder) SetPartition(tp cluster.TopicPartition, p image.Partition) {
	_, old, _ := b.Image().Partition(tp)
	b.Apply(command.PartitionsChanged{Topic: tp.Topic, Changes: []command.PartitionChange{change(tp.Partition, old, p)}})
}

func change(index int32, old *image.Partition, p image.Partition) command.PartitionChange {
	return command.PartitionChange{
		Partition:      index,
		PartitionEpoch: old.PartitionEpoch + 1,
		LeaderEpoch:    old.LeaderEpoch + 1,
		Leader:         p.Leader,
		ISR:            p.ISR,
		Layout: &command.Layout{
			Replicas: p.Replicas,
			Dirs:     make([]cluster.DirectoryID, len(p.Replicas)),
			Adding:   p.Adding,
			Removing: p.Removing,
			MinISR:   p.MinISR,
		},
	}
}
