package status

import (
	"context"
	"encoding/json"
	"fmt"
	"log/slog"
	"net/http"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"

	"strandline/admin/report"
	"strandline/broker/security/authorizer"
	"strandline/integration/kit/images"
	"strandline/integration/kit/memnet"
	"strandline/internal/cluster"
	"strandline/internal/disk"
	"strandline/internal/peer"
	"strandline/metadata/access"
	"strandline/metadata/catalog"
	"strandline/metadata/clocks"
	"strandline/metadata/command"
	"strandline/metadata/config"
	"strandline/metadata/image"
	"strandline/metadata/request"
	"strandline/metadata/watch"
)

// kit is the Reporter of node 9, which runs no broker. It plays the metadata, and the
// answers of the brokers 1 to 3.
type kit struct {
	*testing.T
	*images.Builder
	r       *Reporter
	meta    *testMetadata
	net     *memnet.Net
	brokers map[cluster.BrokerID]*peer.Mesh
	caller  authorizer.Rights
}

type testMetadata struct {
	Metadata
	builder    *images.Builder
	quorum     watch.Quorum
	controller cluster.BrokerID
	waiting    string
	err        error // of every call to the controller
	moves      request.MovesStatus
	submitted  request.Request
	catalog    watch.Catalog
}

func (m *testMetadata) Image() *image.Image           { return m.builder.Image() }
func (m *testMetadata) Waiting() string               { return m.waiting }
func (m *testMetadata) Catalog() watch.Catalog        { return m.catalog }
func (m *testMetadata) ClusterID() string             { return "c" }
func (m *testMetadata) Quorum() (watch.Quorum, error) { return m.quorum, nil }
func (m *testMetadata) ClockSkew() clocks.Skew        { return clocks.Skew{} }
func (m *testMetadata) CatchUp(context.Context) error { return m.err }

func (m *testMetadata) StopReasons() map[cluster.BrokerID]string { return nil }

func (m *testMetadata) Controller() (cluster.BrokerID, <-chan struct{}) { return m.controller, nil }

func (m *testMetadata) Submit(_ context.Context, req request.Request) (request.Result, error) {
	m.submitted = req
	return m.moves, m.err
}

// testCatalog gives every partition one remote segment of 1000 bytes, which ends at offset 50. It has only summaries,
// so a report that reads the entries panics.
type testCatalog struct{ watch.Catalog }

func (testCatalog) DeletedTopics() []catalog.DeletedTopic { return nil }

func (testCatalog) Summary(cluster.TopicPartition) (catalog.Summary, bool) {
	return catalog.Summary{RemoteEnd: 50, LiveBytes: 1000, LiveCount: 1}, true
}

func addressOf(id cluster.BrokerID) (peer.Endpoint, bool) {
	return peer.Endpoint{Node: id, Address: fmt.Sprintf("b%d:9092", id)}, true
}

// bubble runs a test on a fake clock.
func bubble(t *testing.T, test func(k *kit)) {
	synctest.Test(t, func(t *testing.T) {
		k := &kit{T: t, Builder: images.New(t), net: memnet.New(), brokers: map[cluster.BrokerID]*peer.Mesh{}}
		k.meta = &testMetadata{builder: k.Builder, catalog: testCatalog{}}
		for _, id := range (ids{1, 2, 3}) {
			k.Apply(command.NodeRegistered{Node: request.Node{ID: id}})
			k.AddBroker(command.BrokerRegistered{ID: id})
			k.brokers[id] = k.listen(id)
		}
		k.r = k.reporter(9, k.listen(9))
		test(k)
	})
}

func (k *kit) listen(id cluster.BrokerID) *peer.Mesh {
	host := k.net.Host(fmt.Sprint("b", id))
	l, err := host.Listen(":9092")
	require.NoError(k, err)
	mesh := peer.New(host, peer.Identity{Node: id})
	mesh.ResolveBrokers(addressOf)
	mesh.Split(l, peer.InterBroker, peer.Guard{})
	k.Cleanup(func() { _ = mesh.Close() })
	return mesh
}

func (k *kit) reporter(id cluster.BrokerID, mesh *peer.Mesh) *Reporter {
	return &Reporter{
		Self:     id,
		Mesh:     mesh,
		Meta:     k.meta,
		Broker:   &config.Broker{},
		Disks:    &disk.Watchdog{FS: measuredFS{}},
		Now:      time.Now,
		Logger:   slog.New(slog.DiscardHandler),
		LogLevel: new(slog.LevelVar),
		Serving:  func() bool { return true },
	}
}

// answer gives a broker a fixed reply to a call.
func (k *kit) answer(id cluster.BrokerID, method string, reply any) {
	peer.Handle(k.brokers[id], method, peer.InterBroker, func(context.Context, peer.Identity, any) (any, error) {
		return reply, nil
	})
}

// topic creates a tiered topic.
func (k *kit) topic(name string, partitions ...image.Partition) cluster.TopicPartition {
	return k.AddTopic(command.TopicCreated{Name: name, TieredByDefault: true}, partitions...)
}

// mayDescribe leaves the caller only Describe on the named resources.
func (k *kit) mayDescribe(resources map[access.ResourceType]string) {
	var rows []access.Row
	for resource, name := range resources {
		acl := access.ACL{
			Resource:   resource,
			Pattern:    access.Literal,
			Name:       name,
			Principal:  "User:u",
			Host:       "*",
			Operation:  access.Describe,
			Permission: access.Allow,
		}
		rows = append(rows, acl.Row())
	}
	tables, err := access.Tables{}.Apply(rows)
	require.NoError(k, err)
	k.r.Authorizer = authorizer.New(config.Broker{Authorizer: true}, func() access.Table[access.ACL] {
		return tables.ACLs
	}, nil)
	k.r.Authorizer.MarkLoaded()
	k.caller.Authorizer, k.caller.Principal = k.r.Authorizer, "User:u"
}

// get makes a status request as a client on a Kafka listener.
func (k *kit) get(path string) (p report.StatusResponse) {
	require.NoError(k, json.Unmarshal(k.r.ResponseForClient(k.Context(), k.caller, path), &p))
	return p
}

func fetch[T any](k *kit, path string) (body T) {
	k.Helper()
	p := k.get(path)
	require.Equal(k, http.StatusOK, p.Status, p.Error)
	require.NoError(k, json.Unmarshal(p.Body, &body))
	return body
}

// column returns one field of each row.
func column[R, F any](rows []R, field func(R) F) (all []F) {
	for _, row := range rows {
		all = append(all, field(row))
	}
	return all
}

func leaderless(replicas ...cluster.BrokerID) image.Partition {
	return image.Partition{Leader: cluster.NoBroker, Replicas: replicas, ISR: replicas, MinISR: 1}
}

// movingTo3 is a partition whose only replica moves from broker 1 to broker 3.
var movingTo3 = image.Partition{
	Leader:   1,
	Replicas: ids{3, 1},
	ISR:      ids{1},
	Adding:   ids{3},
	Removing: ids{1},
	MinISR:   1,
}
