package mirrorcoord

import (
	"bytes"
	"context"
	"encoding/binary"
	"fmt"
	"io"
	"log/slog"
	"maps"
	"net"
	"slices"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"strandline/broker/group"
	"strandline/broker/groupcoord"
	"strandline/broker/mirror"
	"strandline/broker/mirror/source"
	"strandline/integration/kit/memnet"
	"strandline/internal/chans"
	"strandline/internal/cluster"
	"strandline/internal/peer"
	"strandline/metadata/command"
	"strandline/metadata/config"
	"strandline/metadata/image"
	"strandline/metadata/request"
)

// The steps that the doubles record. Only broker 1 records readStates and askWritable.
const (
	readConfigs   = "read the source's configs"
	readOffsets   = "read the source's group offsets"
	readEnds      = "read the source's ends"
	readStates    = "ask the leaders for their states"
	storeOffsets  = "store group offsets"
	verifySchemas = "verify schemas"
	askWritable   = "ask the leaders whether they take writes"
	skipSchemaIDs = "skip schema ids"
	promoteTopics = "promote topics"
	deleteMirror  = "delete the mirror"
)

var (
	oldMirror = request.Mirror{
		Name:            "old",
		Source:          []string{"source:9092"},
		SourceClusterID: "source",
		Schemas:         "http://registry.invalid",
	}
	topicConfigs = map[string]string{"cleanup.policy": "delete", "retention.bytes": "-1", "retention.ms": "-1"}
)

// world is two brokers with a Coordinator each, and doubles of all their ports. Broker 1 is the mirror coordinator.
// At first, the mirror has caught up with the topics orders and payments, which brokers 1 and 2 lead.
type world struct {
	t       *testing.T
	net     *memnet.Net
	brokers map[cluster.BrokerID]*Coordinator
	img     atomic.Pointer[image.Image]

	mu          sync.Mutex
	subscribers []func(*image.Image, *image.Delta)
	steps       []string
	hooks       map[string]func()
	failures    map[string][]error
	facts       facts
}

// facts are what the doubles answer.
type facts struct {
	sourceEnds     map[string]cluster.Offset // by topic
	copiedEnds     map[string]cluster.Offset
	committed      int64 // the offset of the source's only group in orders
	sourceIsSilent bool
	refusedSchemas []string
	subjects       int              // a round of schemas takes a second for each
	readOnlyBroker cluster.BrokerID // its partitions take no writes
	catchUpErr     error

	hangsOnBrokerConfigs bool
	clusterOperations    int32 // of the mirror's user at the source
	// answersForPayments are the errors of the next requests for metadata that name a topic.
	answersForPayments []*kerr.Error
}

// inWorld runs a test in a synctest bubble, between the mirror's first two rounds.
func inWorld(t *testing.T, test func(t *testing.T, w *world)) {
	synctest.Test(t, func(t *testing.T) {
		w := &world{
			t:        t,
			net:      memnet.New(),
			brokers:  map[cluster.BrokerID]*Coordinator{},
			hooks:    map[string]func(){},
			failures: map[string][]error{},
		}
		w.facts = facts{
			sourceEnds: map[string]cluster.Offset{"orders": 10, "payments": 20},
			copiedEnds: map[string]cluster.Offset{"orders": 10, "payments": 20},
			committed:  7,

			clusterOperations: 1 << kmsg.ACLOperationDescribe,
		}
		w.img.Store(image.Empty())
		w.apply(command.ControllerStarted{Node: 1}, command.ClusterCreated{ClusterID: "own"})
		w.apply(
			command.FeatureSet{Name: image.VersionFeature, Level: image.BaseLevel},
			command.NodeRegistered{},
			image.MirrorRecord(oldMirror),
		)
		for _, id := range []cluster.BrokerID{1, 2} {
			w.apply(command.BrokerRegistered{ID: id})
			w.setFenced(id, false)
		}
		w.addTopic("orders", 1, oldMirror.Name)
		w.addTopic("payments", 2, oldMirror.Name)
		t.Cleanup(func() { time.Sleep(time.Minute) }) // for goroutines that only wait for a timer
		w.startBroker(1)
		w.startBroker(2)
		time.Sleep(time.Second)
		require.Equal(t, map[string]int{oldMirror.Name: 0}, w.brokers[1].Problems())
		w.mu.Lock()
		w.steps = nil
		w.mu.Unlock()
		test(t, w)
	})
}

func (w *world) startBroker(id cluster.BrokerID) {
	host := w.net.Host(fmt.Sprint("b", id))
	l, err := host.Listen(":1")
	require.NoError(w.t, err)
	mesh := peer.New(host, peer.Identity{Node: id})
	mesh.Split(l, peer.InterBroker, peer.Guard{})
	mesh.ResolveBrokers(func(to cluster.BrokerID) (peer.Endpoint, bool) {
		return peer.Endpoint{Node: to, Address: fmt.Sprintf("b%d:1", to)}, true
	})
	sources := source.NewPool(source.Config{
		OwnClusterID: func() string { return "own" },
		Lookup: func(name string) (source.Settings, bool) {
			m, ok := w.Image().Mirror(name)
			return SourceOf(m), ok
		},
		Dial: func(context.Context, string) (net.Conn, error) {
			near, far := net.Pipe()
			go w.serveSource(far)
			return near, nil
		},
	})
	c := New(Config{
		Self:        id,
		Metadata:    w,
		Submit:      w.submit,
		Mesh:        mesh,
		Sources:     sources,
		Schemas:     w,
		CopyOffsets: w.copyOffsets,
		States:      func(string) []mirror.PartitionState { return w.states(id) },
		Writable:    func(tp cluster.TopicPartition) bool { return w.writable(id, tp) },
		Logger:      slog.New(slog.DiscardHandler),
	})
	w.brokers[id] = c
	w.t.Cleanup(func() {
		c.Close()
		sources.Close()
		assert.NoError(w.t, mesh.Close())
	})
}

// step records a step and runs its hook. It returns the error with which the step is to fail, if any.
func (w *world) step(name string) (err error) {
	w.mu.Lock()
	w.steps = append(w.steps, name)
	hook := w.hooks[name]
	delete(w.hooks, name)
	if queue := w.failures[name]; len(queue) > 0 {
		err, w.failures[name] = queue[0], queue[1:]
	}
	w.mu.Unlock()
	if hook != nil {
		hook()
	}
	return err
}

// before runs hook once, before a step next takes effect.
func (w *world) before(step string, hook func()) {
	w.mu.Lock()
	defer w.mu.Unlock()
	w.hooks[step] = hook
}

// fail makes the next attempts at a step fail, one for each error.
func (w *world) fail(step string, errs ...error) {
	w.mu.Lock()
	defer w.mu.Unlock()
	w.failures[step] = errs
}

func (w *world) recorded() []string {
	w.mu.Lock()
	defer w.mu.Unlock()
	return slices.Clone(w.steps)
}

// changes returns the recorded steps that end a mirror's work, including those that failed.
func (w *world) changes() []string {
	return slices.DeleteFunc(w.recorded(), func(s string) bool {
		return s != skipSchemaIDs && s != promoteTopics && s != deleteMirror
	})
}

func (w *world) set(change func(*facts)) {
	w.mu.Lock()
	defer w.mu.Unlock()
	change(&w.facts)
}

func (w *world) now() facts {
	w.mu.Lock()
	defer w.mu.Unlock()
	f := w.facts
	f.sourceEnds, f.copiedEnds = maps.Clone(f.sourceEnds), maps.Clone(f.copiedEnds)
	return f
}

func (w *world) apply(records ...command.Record) {
	w.mu.Lock()
	defer w.mu.Unlock()
	index := w.Image().Index()
	img, delta, err := w.Image().Apply(image.Position{Index: index + 1, Term: 1},
		command.Command{Level: command.Level, ControllerEpoch: 1, Sequence: index, Records: records})
	if !assert.NoError(w.t, err) {
		return
	}
	w.img.Store(img)
	for _, fn := range w.subscribers {
		fn(img, delta)
	}
}

func (w *world) setFenced(id cluster.BrokerID, fenced bool) {
	b, _ := w.Image().Broker(id)
	w.apply(command.BrokerState{ID: id, Epoch: b.Epoch, Fenced: fenced})
}

// addTopic creates a topic with one partition. With mirrorName "", it is an ordinary topic.
func (w *world) addTopic(name string, leader cluster.BrokerID, mirrorName string) {
	id := cluster.TopicID{7, byte(w.Image().TopicCount())}
	configs := maps.Clone(topicConfigs)
	if mirrorName != "" {
		configs[config.MirrorNameKey] = mirrorName
	}
	replicas := []cluster.BrokerID{1, 2}
	w.apply(command.TopicCreated{ID: id, Name: name, Partitions: 1, Configs: configs},
		command.PartitionsAdded{
			Topic:      id,
			Total:      1,
			Partitions: []command.NewPartition{{Leader: leader, Replicas: replicas, ISR: replicas}},
		})
}

func (w *world) configure(topic cluster.TopicID, change command.ConfigChange) {
	w.apply(command.ConfigsChanged{
		Kind:    request.TopicResource,
		Topic:   topic,
		Broker:  cluster.NoBroker,
		Changes: []command.ConfigChange{change},
	})
}

func (w *world) alterMirror() {
	m := oldMirror
	m.Revision++
	w.apply(image.MirrorRecord(m))
}

func (w *world) removeMirror() { w.apply(w.Image().MirrorDeletionRecords(oldMirror.Name)...) }

func (w *world) mirrorTopics() []string { return namesOf(topicsByMirror(w.Image())[oldMirror.Name]) }

func (w *world) mirrorExists() bool {
	_, ok := w.Image().Mirror(oldMirror.Name)
	return ok
}

// Image, CatchUp and Subscribe implement Metadata.
func (w *world) Image() *image.Image           { return w.img.Load() }
func (w *world) CatchUp(context.Context) error { return w.now().catchUpErr }

func (w *world) Subscribe(fn func(*image.Image, *image.Delta)) func() {
	w.mu.Lock()
	defer w.mu.Unlock()
	w.subscribers = append(w.subscribers, fn)
	return func() {}
}

// Check, Copy and SkipIDs implement Schemas.
func (w *world) Check(context.Context, string, map[string]string) error { return nil }

func (w *world) SkipIDs(context.Context) error { return w.step(skipSchemaIDs) }

func (w *world) Copy(
	ctx context.Context, _ string, _ map[string]string, verify bool, progress func(),
) (refused []string, err error) {
	if verify {
		refused, err = w.now().refusedSchemas, w.step(verifySchemas)
	}
	for range w.now().subjects {
		if !chans.Sleep(ctx, time.Second) {
			return nil, ctx.Err()
		}
		progress()
	}
	return refused, err
}

// submit stands for the controller. It does not carry out a request whose context has ended.
func (w *world) submit(ctx context.Context, req request.Request) (request.Result, error) {
	begin := func(step string) error {
		if err := w.step(step); err != nil {
			return err
		}
		return ctx.Err()
	}
	switch req := req.(type) {
	case request.PromoteMirrorTopics:
		if err := begin(promoteTopics); err != nil {
			return nil, err
		}
		for _, id := range req.Topics {
			w.configure(id, command.ConfigChange{Key: config.MirrorNameKey, Delete: true})
			if w.mirrorExists() {
				topic, _ := w.Image().TopicByID(id)
				w.apply(image.PromotedTopicRecords(req.Mirror, []string{topic.Name})...)
			}
		}
	case request.SyncMirrorTopics:
		assert.Empty(w.t, req.Topics)
		if req.SetsCoverage {
			w.apply(image.MirrorCoverageRecord(req.Mirror, req.Coverage))
		}
		for _, id := range slices.Concat(req.DeletedAtSource, req.BackAtSource) {
			w.apply(w.Image().DeletedAtSourceRecords(id, slices.Contains(req.DeletedAtSource, id))...)
		}
	case request.DeleteMirror:
		if err := begin(deleteMirror); err != nil {
			return nil, err
		}
		w.apply(w.Image().MirrorDeletionRecords(req.Name)...)
	default:
		w.t.Errorf("the controller got a %T", req)
		return nil, request.ErrInvalidRequest
	}
	return nil, nil
}

func (w *world) copyOffsets(
	_ context.Context, _ string, offsets []groupcoord.MirroredOffset,
) ([]group.MirrorOutcome, error) {
	if err := w.step(storeOffsets); err != nil {
		return nil, err
	}
	return slices.Repeat([]group.MirrorOutcome{group.MirrorStored}, len(offsets)), nil
}

// states describes the partitions that a broker does not lead too, as a former leader might.
func (w *world) states(broker cluster.BrokerID) (states []mirror.PartitionState) {
	if broker == 1 {
		_ = w.step(readStates)
	}
	for topic, end := range w.now().copiedEnds {
		states = append(states, mirror.PartitionState{
			Topic:             topic,
			HighWatermark:     end,
			LogEnd:            end,
			SourceEnd:         end,
			Compared:          true,
			LogStartConfirmed: true,
		})
	}
	return states
}

func (w *world) writable(broker cluster.BrokerID, tp cluster.TopicPartition) bool {
	if broker == 1 {
		_ = w.step(askWritable)
	}
	topic, _ := w.Image().TopicByID(tp.Topic)
	return !topic.IsMirror() && broker != w.now().readOnlyBroker
}

// serveSource is the source's only broker. It decodes only the header of a request, and answers with all that it has.
func (w *world) serveSource(conn net.Conn) {
	defer conn.Close()
	for size := uint32(0); binary.Read(conn, binary.BigEndian, &size) == nil; {
		req := make([]byte, size)
		if _, err := io.ReadFull(conn, req); err != nil || w.now().sourceIsSilent {
			continue
		}
		resp := kmsg.ResponseForKey(int16(binary.BigEndian.Uint16(req)))
		resp.SetVersion(int16(binary.BigEndian.Uint16(req[2:])))
		namesTopic := bytes.Contains(req, []byte("orders")) || bytes.Contains(req, []byte("payments"))
		if resp.Key() == kmsg.DescribeConfigs.Int16() && !namesTopic && w.now().hangsOnBrokerConfigs {
			_, _ = io.Copy(io.Discard, conn) // later requests of the connection wait too
			return
		}
		w.answer(resp, namesTopic)
		correlationID := req[4:8:8]
		if resp.IsFlexible() && resp.Key() != kmsg.ApiVersions.Int16() {
			correlationID = append(correlationID, 0) // no tagged fields
		}
		body := resp.AppendTo(correlationID)
		_, _ = conn.Write(append(binary.BigEndian.AppendUint32(nil, uint32(len(body))), body...))
	}
}

var sourceVersions = map[kmsg.Key]int16{
	kmsg.ApiVersions:     4,
	kmsg.Metadata:        7,
	kmsg.DescribeConfigs: 2,
	kmsg.ListOffsets:     3,
	kmsg.ListGroups:      2,
	kmsg.FindCoordinator: 2,
	kmsg.OffsetFetch:     5,
	kmsg.DescribeCluster: 0,
}

// answer records a request for configs as a step only if it names a topic, which the survey's requests do not.
func (w *world) answer(resp kmsg.Response, namesTopic bool) {
	switch r := resp.(type) {
	case *kmsg.ApiVersionsResponse:
		for key, version := range sourceVersions {
			r.ApiKeys = append(r.ApiKeys, kmsg.ApiVersionsResponseApiKey{ApiKey: key.Int16(), MaxVersion: version})
		}
	case *kmsg.MetadataResponse:
		r.ClusterID = new("source")
		r.Brokers = []kmsg.MetadataResponseBroker{{Host: "source", Port: 9092}}
		for topic := range w.now().sourceEnds {
			partitions := []kmsg.MetadataResponseTopicPartition{{Replicas: []int32{0}, ISR: []int32{0}}}
			r.Topics = append(r.Topics, kmsg.MetadataResponseTopic{Topic: &topic, Partitions: partitions})
		}
		if answers := w.now().answersForPayments; namesTopic && len(answers) > 0 {
			r.Topics = append(r.Topics, kmsg.MetadataResponseTopic{Topic: new("payments"), ErrorCode: answers[0].Code})
			w.set(func(f *facts) { f.answersForPayments = answers[1:] })
		}
	case *kmsg.DescribeConfigsResponse:
		if namesTopic {
			_ = w.step(readConfigs)
		}
		var configs []kmsg.DescribeConfigsResponseResourceConfig
		for key, value := range topicConfigs {
			configs = append(configs, kmsg.DescribeConfigsResponseResourceConfig{Name: key, Value: &value})
		}
		for topic := range w.now().sourceEnds {
			r.Resources = append(r.Resources, kmsg.DescribeConfigsResponseResource{ResourceName: topic, Configs: configs})
		}
	case *kmsg.ListOffsetsResponse:
		_ = w.step(readEnds)
		for topic, end := range w.now().sourceEnds {
			r.Topics = append(r.Topics, kmsg.ListOffsetsResponseTopic{
				Topic:      topic,
				Partitions: []kmsg.ListOffsetsResponseTopicPartition{{Offset: int64(end)}},
			})
		}
	case *kmsg.ListGroupsResponse:
		r.Groups = []kmsg.ListGroupsResponseGroup{{Group: "billing", ProtocolType: "consumer"}}
	case *kmsg.DescribeClusterResponse:
		r.ClusterAuthorizedOperations = w.now().clusterOperations
	case *kmsg.FindCoordinatorResponse:
		r.Host, r.Port = "source", 9092
	case *kmsg.OffsetFetchResponse:
		_ = w.step(readOffsets)
		r.Topics = []kmsg.OffsetFetchResponseTopic{{
			Topic: "orders", Partitions: []kmsg.OffsetFetchResponseTopicPartition{{Offset: w.now().committed}},
		}}
	default:
		w.t.Errorf("the source was asked for a %T", r)
	}
}
