package roster

import (
	"strings"
	"time"

	"strandline/broker/group"
	"strandline/internal/cluster"
)

var (
	orders    = cluster.TopicID{1}
	start     = time.UnixMilli(1_700_000_000_000)
	testTypes = RecordTypes{
		Group: group.ConsumerGroupMetadataRecord, Member: group.ConsumerMemberMetadataRecord,
		Target: group.ConsumerTargetAssignmentMetadataRecord, TargetMember: group.ConsumerTargetAssignmentMemberRecord,
		Current: group.ConsumerCurrentAssignmentRecord,
	}
)

// testGroup is the smallest kind of group. A member's own record holds only its instance id.
type testGroup struct {
	Roster[*Member]
	log    map[string][]byte // the latest value of each key
	writes int
}

type instanceID string

func (i instanceID) Encode() []byte { return AppendStrings([]byte{0, 0}, []string{string(i)}) }

func newGroup() *testGroup {
	return &testGroup{
		Roster: New("g", testTypes, func(id string) *Member { return new(NewMember(id)) }),
		log:    map[string][]byte{},
	}
}

func (g *testGroup) apply(k group.RecordType, name string, v RecordValue) {
	if instance, ok := v.(instanceID); ok {
		g.SetMemberInfo(g.Member(name), string(instance), time.Minute)
	}
	g.Apply(k, name, v)
}

func (g *testGroup) put(k group.RecordType, name string, v RecordValue) {
	record := g.Record(k, name, v)
	g.log[string(record.Key)] = record.Value
	g.writes++
	g.apply(k, name, v)
}

func (g *testGroup) add(id string, instance instanceID, c CurrentAssignment) *Member {
	g.put(testTypes.Member, id, instance)
	g.put(testTypes.Current, id, c)
	return g.Members[id]
}

func decodeValue(k group.RecordType, b []byte) (RecordValue, error) {
	return Decode(k, b, func(r *Reader) RecordValue {
		switch k {
		case testTypes.Group:
			return r.Epoch()
		case testTypes.Member:
			return instanceID(strings.Join(r.Names(), ""))
		case testTypes.Target:
			return r.Target()
		case testTypes.TargetMember:
			return r.TargetMember()
		case testTypes.Current:
			return r.CurrentAssignment()
		}
		return nil
	})
}

// epochs maps partitions to the epochs at which they were assigned.
type epochs = map[int32]int32

func held(e epochs) PartitionEpochs { return PartitionEpochs{orders: e} }

// owning is the list of partitions in a heartbeat. It is never nil.
func owning(partitions ...int32) []group.TopicPartitions {
	if len(partitions) == 0 {
		return []group.TopicPartitions{}
	}
	return []group.TopicPartitions{{Topic: orders, Partitions: partitions}}
}

// oneTopic is a cluster with a single topic. It counts the lookups.
type oneTopic struct {
	Topics
	topic   Topic
	version int64
	lookups int
}

func (o *oneTopic) Version() int64 { return o.version }

func (o *oneTopic) Topic(name string) (Topic, bool) {
	o.lookups++
	return o.topic, name == o.topic.Name
}

func (o *oneTopic) TopicByID(id cluster.TopicID) (Topic, bool) {
	o.lookups++
	return o.topic, id == o.topic.ID
}
