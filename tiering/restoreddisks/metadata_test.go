package restoreddisks

import (
	"context"
	"testing"

	"github.com/stretchr/testify/require"

	"strandline/internal/cluster"
	"strandline/metadata/command"
	"strandline/metadata/image"
	"strandline/metadata/request"
	"strandline/metadata/watch"
	"strandline/tiering/inventory/inventorytest"
)

// fakeMetadata is the metadata of a lone broker.
type fakeMetadata struct {
	watch.Watch
	t   *testing.T
	img *image.Image
	// requests has what was submitted.
	requests []request.Request
}

func newFakeMetadata(t *testing.T) *fakeMetadata {
	m := &fakeMetadata{t: t, img: image.Empty()}
	m.apply(0, command.ControllerStarted{Node: 1})
	m.do(command.ClusterCreated{ClusterID: "c"})
	m.do(image.Empty().BaseLevelRecords()...)
	m.do(command.BrokerRegistered{ID: 1})
	return m
}

func (m *fakeMetadata) Image() *image.Image { return m.img }

func (m *fakeMetadata) Submit(_ context.Context, r request.Request) (_ request.Result, _ error) {
	m.requests = append(m.requests, r)
	return
}

func (m *fakeMetadata) apply(sequence uint64, records ...command.Record) {
	c := command.Command{Level: m.img.Level(), ControllerEpoch: 1, Sequence: sequence, Records: records}
	img, _, err := m.img.Apply(image.Position{Index: m.img.Index() + 1, Term: 1}, c)
	require.NoError(m.t, err)
	m.img = img
}

func (m *fakeMetadata) do(records ...command.Record) { m.apply(m.img.Meta().Sequence+1, records...) }

func (m *fakeMetadata) create(name string, configs map[string]string) {
	id, brokers := inventorytest.TopicIDOf(name), []cluster.BrokerID{1}
	p := command.NewPartition{Leader: 1, Replicas: brokers, ISR: brokers, Dirs: make([]cluster.DirectoryID, 1)}
	m.do(command.TopicCreated{ID: id, Name: name, Partitions: 1, Configs: configs, TieredByDefault: true},
		command.PartitionsAdded{Topic: id, Total: 1, Partitions: []command.NewPartition{p}})
}
