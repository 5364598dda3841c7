package scale

import (
	"fmt"
	"net"
	"slices"
	"sync"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"strandline/broker/storage/recordbatch"
	"strandline/integration/kit"
)

// waitTimeout bounds each step of a large cluster.
const waitTimeout = 15 * time.Minute

type partitionID struct {
	topic     string
	partition int32
}

// fleet drives the partitions of a cluster with plain requests, which cost the shared cores
// less than a client does.
type fleet struct {
	t                testing.TB
	addrs            []string
	topics, perTopic int
	leaders          map[partitionID]string // their addresses

	mu            sync.Mutex
	last          map[partitionID]int64 // the offset of the last acknowledged record
	storageErrors int
}

func newFleet(t testing.TB, addrs []string, topics, perTopic int) *fleet {
	return &fleet{
		t:        t,
		addrs:    addrs,
		topics:   topics,
		perTopic: perTopic,
		leaders:  map[partitionID]string{},
		last:     map[partitionID]int64{},
	}
}

func (f *fleet) topic(n int) string { return fmt.Sprint("scale-", n) }

func (f *fleet) all() (all []partitionID) {
	for n := range f.topics {
		for p := range f.perTopic {
			all = append(all, partitionID{f.topic(n), int32(p)})
		}
	}
	return all
}

func (f *fleet) create(topicsPerRequest int) {
	conn := kit.Dial(f.t, f.addrs[0])
	for first := 0; first < f.topics; first += topicsPerRequest {
		req := kmsg.NewPtrCreateTopicsRequest()
		req.Version, req.TimeoutMillis = 7, 15_000
		for n := first; n < min(first+topicsPerRequest, f.topics); n++ {
			req.Topics = append(req.Topics, kmsg.CreateTopicsRequestTopic{
				Topic:             f.topic(n),
				NumPartitions:     int32(f.perTopic),
				ReplicationFactor: 3,
			})
		}
		for _, created := range conn.Call(req).(*kmsg.CreateTopicsResponse).Topics {
			require.Zero(f.t, created.ErrorCode, "%s: %v", created.Topic, created.ErrorMessage)
		}
	}
}

// call returns nil if the broker does not answer.
func (f *fleet) call(addr string, req kmsg.Request) kmsg.Response {
	conn, err := kit.TryDial(f.t, addr)
	if err != nil {
		return nil
	}
	defer conn.Close()
	resp, err := conn.Try(req)
	if err != nil {
		return nil
	}
	return resp
}

// findLeaders asks the first broker about the topics, or about all. It returns how many
// partitions have a leader and so many replicas in sync.
func (f *fleet) findLeaders(inSync int, topics ...kmsg.MetadataRequestTopic) (found int) {
	m, ok := f.call(f.addrs[0], &kmsg.MetadataRequest{Version: 12, Topics: topics}).(*kmsg.MetadataResponse)
	if !ok {
		return 0
	}
	addrs := map[int32]string{}
	for _, b := range m.Brokers {
		addrs[b.NodeID] = net.JoinHostPort(b.Host, fmt.Sprint(b.Port))
	}
	for _, t := range m.Topics {
		for _, p := range t.Partitions {
			f.leaders[partitionID{*t.Topic, p.Partition}] = addrs[p.Leader]
			if !t.IsInternal && addrs[p.Leader] != "" && len(p.ISR) == inSync {
				found++
			}
		}
	}
	return found
}

// awaitInSync waits until every partition has so many replicas in sync, and its leader answers.
func (f *fleet) awaitInSync(replicas int) {
	// Polls for all topics would be a load that grows with the square of their number.
	for n := range f.topics {
		topic := kmsg.MetadataRequestTopic{Topic: new(f.topic(n))}
		kit.Eventually(f.t, waitTimeout, "a topic's replicas are in sync", func() bool {
			return f.findLeaders(replicas, topic) == f.perTopic
		})
	}
	kit.Eventually(f.t, waitTimeout, "the replicas are in sync", func() bool {
		return f.findLeaders(replicas) == f.topics*f.perTopic
	})
	for some := range slices.Chunk(f.all(), 1000) {
		f.awaitServed(some)
	}
}

func (f *fleet) awaitServed(parts []partitionID) {
	f.untilDone(parts, len(parts), func(addr string, parts []partitionID, done func(partitionID, int16)) {
		req := &kmsg.ListOffsetsRequest{Version: 7, ReplicaID: -1}
		for name, numbers := range byTopic(parts) {
			topic := kmsg.ListOffsetsRequestTopic{Topic: name}
			for _, p := range numbers {
				topic.Partitions = append(topic.Partitions, kmsg.ListOffsetsRequestTopicPartition{
					Partition:          p,
					CurrentLeaderEpoch: -1,
					Timestamp:          -1,
				})
			}
			req.Topics = append(req.Topics, topic)
		}
		if resp, ok := f.call(addr, req).(*kmsg.ListOffsetsResponse); ok {
			for _, t := range resp.Topics {
				for _, p := range t.Partitions {
					done(partitionID{t.Topic, p.Partition}, p.ErrorCode)
				}
			}
		}
	})
}

func byTopic(parts []partitionID) map[string][]int32 {
	topics := map[string][]int32{}
	for _, p := range parts {
		topics[p.topic] = append(topics[p.topic], p.partition)
	}
	return topics
}

// untilDone asks all leaders at once, each for at most perRequest partitions at a time. It
// repeats that for the partitions that ask has not reported as done without an error.
func (f *fleet) untilDone(
	parts []partitionID, perRequest int, ask func(addr string, parts []partitionID, done func(partitionID, int16)),
) {
	kit.Eventually(f.t, waitTimeout, "every partition is served", func() bool {
		led, served := map[string][]partitionID{}, map[partitionID]bool{}
		for _, p := range parts {
			led[f.leaders[p]] = append(led[f.leaders[p]], p)
		}
		done := func(p partitionID, code int16) {
			f.mu.Lock()
			defer f.mu.Unlock()
			served[p] = code == 0
			if code == kerr.KafkaStorageError.Code {
				f.storageErrors++
			}
		}
		asking := kit.NewWorkers(f.t)
		for addr, own := range led {
			asking.Go(func() {
				for some := range slices.Chunk(own, perRequest) {
					ask(addr, some, done)
				}
			})
		}
		asking.Wait()
		if parts = slices.DeleteFunc(slices.Clone(parts), func(p partitionID) bool { return served[p] }); len(parts) > 0 {
			var topics []kmsg.MetadataRequestTopic
			for name := range byTopic(parts) {
				topics = append(topics, kmsg.MetadataRequestTopic{Topic: &name})
			}
			f.findLeaders(0, topics...)
		}
		return len(parts) == 0
	})
}

// write appends a record to each partition, with acks=all. Its key names the partition.
func (f *fleet) write(parts []partitionID, valueBytes int) {
	value := make([]byte, valueBytes)
	f.untilDone(parts, 1000, func(addr string, parts []partitionID, done func(partitionID, int16)) {
		req := &kmsg.ProduceRequest{Version: 9, Acks: -1, TimeoutMillis: 15_000}
		for name, numbers := range byTopic(parts) {
			topic := kmsg.ProduceRequestTopic{Topic: name}
			for _, p := range numbers {
				b := recordbatch.NewBuilder(recordbatch.Options{})
				b.Add(time.Now().UnixMilli(), fmt.Append(nil, partitionID{name, p}), value)
				topic.Partitions = append(topic.Partitions, kmsg.ProduceRequestTopicPartition{Partition: p, Records: b.Build()})
			}
			req.Topics = append(req.Topics, topic)
		}
		resp, ok := f.call(addr, req).(*kmsg.ProduceResponse)
		if !ok {
			return
		}
		for _, t := range resp.Topics {
			for _, p := range t.Partitions {
				id := partitionID{t.Topic, p.Partition}
				done(id, p.ErrorCode)
				f.mu.Lock()
				f.last[id] = p.BaseOffset
				f.mu.Unlock()
			}
		}
	})
}

// read fetches the last record of each partition. One request names all that a broker leads.
func (f *fleet) read(parts []partitionID) {
	f.untilDone(parts, len(parts), func(addr string, parts []partitionID, done func(partitionID, int16)) {
		req := &kmsg.FetchRequest{
			Version:       11,
			ReplicaID:     -1,
			MaxWaitMillis: 100,
			MinBytes:      1,
			MaxBytes:      50 << 20,
			SessionEpoch:  -1,
		}
		for name, numbers := range byTopic(parts) {
			topic := kmsg.FetchRequestTopic{Topic: name}
			for _, p := range numbers {
				topic.Partitions = append(topic.Partitions, kmsg.FetchRequestTopicPartition{
					Partition:          p,
					FetchOffset:        f.last[partitionID{name, p}],
					PartitionMaxBytes:  1 << 20,
					CurrentLeaderEpoch: -1,
					LogStartOffset:     -1,
				})
			}
			req.Topics = append(req.Topics, topic)
		}
		resp, ok := f.call(addr, req).(*kmsg.FetchResponse)
		if !ok {
			return
		}
		for _, t := range resp.Topics {
			for _, p := range t.Partitions {
				id := partitionID{t.Topic, p.Partition}
				if b, _, err := recordbatch.First(p.RecordBatches); err == nil {
					require.NoError(f.t, b.Verify())
					require.EqualValues(f.t, f.last[id], b.BaseOffset(), id)
					require.Contains(f.t, string(b), fmt.Sprint(id))
					done(id, 0)
				} else if p.ErrorCode != 0 {
					done(id, p.ErrorCode)
				}
			}
		}
	})
}
