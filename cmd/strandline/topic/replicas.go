package topic

import (
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"maps"
	"math/rand/v2"
	"slices"
	"strconv"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"strandline/admin/client"
	"strandline/admin/output"
	"strandline/admin/report"
	ops "strandline/admin/topic"
	"strandline/internal/cluster"
	"strandline/internal/textfile"
	"strandline/metadata/placement"
)

// partitionAssignment holds a partition's current replicas, or the target of its reassignment.
type partitionAssignment struct {
	topic     string
	partition int32
	leader    int32   // -1: none
	replicas  []int32 // the target, if a move is running; the preferred leader first
	isr       []int32
	moving    bool
}

// laggingReplicas returns the replicas that are not in sync.
func (p *partitionAssignment) laggingReplicas() []int32 {
	return slices.DeleteFunc(slices.Clone(p.replicas), func(id int32) bool { return slices.Contains(p.isr, id) })
}

// isFullyInSync reports whether the partition has a leader, is not being reassigned, and has all its replicas in sync.
func (p *partitionAssignment) isFullyInSync() bool {
	return !p.moving && p.leader >= 0 && len(p.laggingReplicas()) == 0
}

// clusterLayout holds the replica assignments of all partitions, and the brokers' racks.
type clusterLayout struct {
	racks      map[int32]string       // the rack of each running broker
	partitions []*partitionAssignment // sorted by topic and partition
}

type partitionName struct {
	topic     string
	partition int32
}

// readLayout asks one broker for the running moves and then for the metadata, so
// that the metadata is at least as new.
func readLayout(ctx context.Context, conn *client.Connection) (clusterLayout, error) {
	l := clusterLayout{racks: map[int32]string{}}
	list := kmsg.NewPtrListPartitionReassignmentsRequest()
	list.TimeoutMillis = conn.Flags.TimeoutMillis()
	shard := conn.RequestSharded(ctx, list)[0]
	moves, ok := shard.Resp.(*kmsg.ListPartitionReassignmentsResponse)
	if !ok || shard.Err != nil {
		return l, shard.Err
	}
	if err := client.ResponseError(moves.ErrorCode, moves.ErrorMessage); err != nil {
		return l, err
	}
	targets := map[partitionName][]int32{}
	for _, t := range moves.Topics {
		for _, p := range t.Partitions {
			targets[partitionName{t.Topic, p.Partition}] = slices.DeleteFunc(p.Replicas, func(id int32) bool {
				return slices.Contains(p.RemovingReplicas, id)
			})
		}
	}
	meta, err := kmsg.NewPtrMetadataRequest().RequestWith(ctx, conn.Broker(int(shard.Meta.NodeID)))
	if err != nil {
		return l, err
	}
	for _, b := range meta.Brokers {
		l.racks[b.NodeID] = *cmp.Or(b.Rack, new(string))
	}
	for _, t := range meta.Topics {
		for _, p := range t.Partitions {
			one := &partitionAssignment{
				topic:     *t.Topic,
				partition: p.Partition,
				leader:    p.Leader,
				replicas:  p.Replicas,
				isr:       p.ISR,
			}
			if target, ok := targets[partitionName{one.topic, one.partition}]; ok {
				one.replicas, one.moving = target, true
			}
			l.partitions = append(l.partitions, one)
		}
	}
	slices.SortFunc(l.partitions, func(a, b *partitionAssignment) int {
		return cmp.Or(cmp.Compare(a.topic, b.topic), cmp.Compare(a.partition, b.partition))
	})
	return l, nil
}

// setReplicationFactor assigns new replica lists of length factor to the given partitions. It adds no replica to
// excludedBrokers, and respects the per-broker limits in capacity. The random seed is fixed, so the result is
// repeatable.
func (l clusterLayout) setReplicationFactor(
	partitions []*partitionAssignment, factor int, excludedBrokers []int32, capacity placement.Capacity,
) {
	var brokers []placement.Broker
	for _, id := range slices.Sorted(maps.Keys(l.racks)) {
		brokers = append(brokers, placement.Broker{ID: cluster.BrokerID(id), Rack: l.racks[id], Running: true})
	}
	planner := placement.New(brokers, rand.New(rand.NewPCG(0, 0)))
	planner.SetCapacity(capacity)
	for _, id := range excludedBrokers {
		planner.ExcludeBroker(cluster.BrokerID(id))
	}
	for _, p := range l.partitions {
		planner.AddExistingPartition(p.topic, convertIDs[cluster.BrokerID](p.replicas))
	}
	plan := make([]*placement.Partition, len(partitions))
	for i, p := range partitions {
		plan[i] = &placement.Partition{
			Topic:    p.topic,
			Replicas: convertIDs[cluster.BrokerID](p.replicas),
			ISR:      convertIDs[cluster.BrokerID](p.isr),
		}
	}
	planner.ChangeReplicationFactor(plan, factor)
	for i, p := range partitions {
		p.replicas = convertIDs[int32](plan[i].Replicas)
	}
}

func convertIDs[To, From ~int32](ids []From) []To {
	out := make([]To, len(ids))
	for i, id := range ids {
		out[i] = To(id)
	}
	return out
}

// replicationChange is one run of topic alter --replication-factor.
type replicationChange struct {
	*topicFlags
	name           string // "" with --all
	bytesPerSecond int64  // the value of --rate; 0: no limit
	// moved holds the partitions that this run has changed or found moving.
	moved  map[partitionName]bool
	failed output.Failures
	last   clusterLayout
	// excludedBrokers lists the brokers that accept no new replicas, and room holds the other brokers' replica limits.
	// Both are fetched only if a partition needs more replicas.
	excludedBrokers []int32
	room            placement.Capacity
}

func (r *replicationChange) appliesToPartition(p *partitionAssignment) bool {
	return r.all || p.topic == r.name
}

// hasWantedFactor reports whether p needs no change. --all never shrinks an internal topic.
func (r *replicationChange) hasWantedFactor(p *partitionAssignment) bool {
	return len(p.replicas) == int(r.replication) ||
		(r.all && cluster.IsInternalTopic(p.topic) && len(p.replicas) > int(r.replication))
}

func (f *topicFlags) alterReplication(ctx context.Context, name string, rate int64) error {
	r := &replicationChange{topicFlags: f, name: name, bytesPerSecond: rate, moved: map[partitionName]bool{}}
	err := f.WithConn(ctx, r.start)
	if err != nil {
		return errors.Join(err, r.failed.Err())
	}
	if !f.noWait {
		if err = r.awaitReplicas(ctx); err == nil {
			r.electPreferredLeaders(ctx)
		}
	}
	topics, printing := r.printResults()
	if err == nil && len(topics) > 0 {
		r.adviseMinISR(ctx, topics)
	}
	return errors.Join(err, printing, r.failed.Err())
}

// readAndPlan is plan for the cluster's present layout.
func (r *replicationChange) readAndPlan(
	ctx context.Context, conn *client.Connection,
) (change []*partitionAssignment, err error) {
	if r.last, err = readLayout(ctx, conn); err != nil {
		return nil, err
	}
	if slices.ContainsFunc(r.last.partitions, func(p *partitionAssignment) bool {
		return r.appliesToPartition(p) && len(p.replicas) < int(r.replication)
	}) {
		r.excludedBrokers, r.room = readBrokerCapacity(ctx, conn)
	}
	return r.plan()
}

// start plans and submits the reassignments. If it is called again, it submits only those that are still needed.
func (r *replicationChange) start(ctx context.Context, conn *client.Connection) (err error) {
	change, err := r.readAndPlan(ctx, conn)
	if err != nil {
		return err
	}
	if r.rate != "" {
		topics := r.topicsToCopy(change)
		defer func() { err = cmp.Or(err, clearMoveRateOfIdleTopics(ctx, conn, topics)) }()
		if err := setReassignmentRate(ctx, conn, topics, r.bytesPerSecond); err != nil {
			return err
		}
	}
	if len(change) == 0 {
		return nil
	}
	var req kadm.AlterPartitionAssignmentsReq
	for _, p := range change {
		req.Assign(p.topic, p.partition, p.replicas)
		r.moved[partitionName{p.topic, p.partition}] = true
	}
	results, err := conn.Admin().AlterPartitionAssignments(ctx, req)
	if errors.Is(err, kerr.RequestTimedOut) {
		// The controller has changed, and the outcome is unknown.
		return client.KafkaErrorf(kerr.NotController, "run the command again")
	}
	if err != nil {
		return err
	}
	for _, p := range results.Sorted() {
		if p.Err != nil {
			r.failed.Add(p.Topic, p.Partition,
				errors.New(client.ExplainError(ops.ErrorWithBrokerMessage(p.Topic, p.Err, p.ErrMessage))))
			delete(r.moved, partitionName{p.Topic, p.Partition})
		}
	}
	r.last, err = readLayout(ctx, conn)
	return err
}

// readBrokerCapacity returns the brokers that are drained or cordoned, and the replica counts and limits of the other
// brokers. Both results are nil if the cluster status is unavailable.
func readBrokerCapacity(
	ctx context.Context, conn *client.Connection,
) (excludedBrokers []int32, capacity placement.Capacity) {
	var status report.Cluster
	if response, err := conn.FirstStatusResponse(ctx, report.ClusterPath); err != nil ||
		json.Unmarshal(response.Body, &status) != nil {
		return nil, nil
	}
	capacity = placement.Capacity{}
	for _, n := range status.Nodes {
		if n.Drain != "" || n.Cordoned || n.FormerBroker {
			excludedBrokers = append(excludedBrokers, int32(n.ID))
		} else if n.ReplicaLimit > 0 {
			capacity[n.ID] = placement.ReplicaUsage{Held: n.ReplicasCounted, Limit: n.ReplicaLimit}
		}
	}
	return excludedBrokers, capacity
}

// plan returns the partitions to change, with their new replicas.
func (r *replicationChange) plan() (change []*partitionAssignment, err error) {
	if !r.all && !slices.ContainsFunc(r.last.partitions, r.appliesToPartition) {
		return nil, client.TopicError(r.name, kerr.UnknownTopicOrPartition)
	}
	r.failed = output.Failures{}
	factor := int(r.replication)
	for _, p := range r.last.partitions {
		switch {
		case !r.appliesToPartition(p):
		case r.hasWantedFactor(p):
			if p.moving {
				r.moved[partitionName{p.topic, p.partition}] = true
			}
		case factor > len(p.replicas) && factor > len(r.last.racks):
			return nil, &client.KafkaError{Kafka: kerr.InvalidReplicationFactor, Sentence: fmt.Sprintf(
				"%d replicas need as many brokers, and the cluster has %d running; see `strandline cluster status`",
				factor, len(r.last.racks))}
		case p.leader < 0: // leave an offline partition unchanged: any of its replicas may be the only complete copy
			r.failed.Add(p.topic, p.partition, &client.KafkaError{
				Kafka:    kerr.LeaderNotAvailable,
				Sentence: "offline, and left as it is; see `strandline cluster status`",
			})
		default:
			change = append(change, p)
		}
	}
	r.last.setReplicationFactor(change, factor, r.excludedBrokers, maps.Clone(r.room))
	if at := slices.IndexFunc(change, func(p *partitionAssignment) bool { return len(p.replicas) < factor }); at >= 0 {
		return nil, r.tooFewBrokersError(change[at])
	}
	return change, nil
}

// tooFewBrokersError explains why p could not be assigned enough replicas. A running, eligible broker that received no
// replica must have reached its replica limit.
func (r *replicationChange) tooFewBrokersError(p *partitionAssignment) error {
	full := slices.DeleteFunc(slices.Sorted(maps.Keys(r.last.racks)), func(id int32) bool {
		return slices.Contains(p.replicas, id) || slices.Contains(r.excludedBrokers, id)
	})
	if len(p.replicas)+len(full) >= int(r.replication) {
		return &client.KafkaError{
			Kafka:    kerr.PolicyViolation,
			Sentence: r.room.ExplainShortage(convertIDs[cluster.BrokerID](full)),
		}
	}
	return &client.KafkaError{Kafka: kerr.InvalidReplicationFactor, Sentence: fmt.Sprintf(
		"%d replicas need as many brokers, and the brokers %v are drained or cordoned; see `strandline cluster status`",
		r.replication, r.excludedBrokers)}
}

// electPreferredLeaders hands the changed partitions to their preferred leaders.
func (r *replicationChange) electPreferredLeaders(ctx context.Context) {
	set := kadm.TopicsSet{}
	for _, p := range r.last.partitions {
		if r.moved[partitionName{p.topic, p.partition}] && p.leader != p.replicas[0] {
			set.Add(p.topic, p.partition)
		}
	}
	if len(set) == 0 {
		return
	}
	err := r.WithAdmin(ctx, func(ctx context.Context, adm *kadm.Client) error {
		// A partition whose preferred leader is not in sync keeps the leader it has.
		_, err := adm.ElectLeaders(ctx, kadm.ElectPreferredReplica, set)
		return err
	})
	if err != nil {
		r.Notef("warning: the leaders have not been spread: %s", client.ExplainError(err))
	}
}

// replicationResult is one output row of `topic alter --replication-factor`.
type replicationResult struct {
	Topic             string `json:"topic"`
	ReplicationFactor int    `json:"replicationFactor"`
	Partitions        int    `json:"partitions"`
	Pending           int    `json:"pending"` // partitions whose copies are not complete
	Complete          bool   `json:"complete"`
}

// printResults prints the state of each topic, and returns their names.
func (r *replicationChange) printResults() ([]string, error) {
	topics := map[string]replicationResult{}
	for _, p := range r.last.partitions {
		if !r.appliesToPartition(p) {
			continue
		}
		t := topics[p.topic]
		t.Topic = p.topic
		t.Partitions = t.Partitions + 1
		t.ReplicationFactor = min(cmp.Or(t.ReplicationFactor, len(p.replicas)), len(p.replicas))
		if !r.hasWantedFactor(p) || !p.isFullyInSync() {
			t.Pending++
		}
		t.Complete = t.Pending == 0
		topics[p.topic] = t
	}
	if len(topics) == 0 && r.all {
		r.Notef("there are no topics")
	}
	names := slices.Sorted(maps.Keys(topics))
	for _, name := range names {
		t, state := topics[name], "all copies are complete"
		if !t.Complete {
			state = fmt.Sprintf("copies of %d of %s are NOT complete yet; see `strandline cluster status`",
				t.Pending, output.Pluralize(int64(t.Partitions), "partition"))
		}
		err := r.Print(t,
			fmt.Sprintf("topic %s has replication factor %d: %s", name, t.ReplicationFactor, state))
		if err != nil {
			return nil, err
		}
	}
	return names, nil
}

// adviseMinISR names the topics whose min.insync.replicas does not suit the factor.
func (r *replicationChange) adviseMinISR(ctx context.Context, topics []string) {
	var configs kadm.ResourceConfigs
	// errors are ignored, because the advice is optional
	_ = r.WithAdmin(ctx, func(ctx context.Context, adm *kadm.Client) (err error) {
		configs, err = adm.DescribeTopicConfigs(ctx, topics...)
		return err
	})
	var low, high []string
	for _, t := range configs {
		i := slices.IndexFunc(t.Configs, func(c kadm.Config) bool { return c.Key == "min.insync.replicas" })
		if i < 0 || cluster.IsInternalTopic(t.Name) {
			continue
		}
		switch n, _ := strconv.Atoi(t.Configs[i].MaybeValue()); {
		case n == 1 && r.replication >= 3:
			low = append(low, t.Name)
		case n >= int(r.replication) && r.replication > 1:
			high = append(high, t.Name)
		}
	}
	if len(low) > 0 {
		r.Notef(
			"min.insync.replicas is 1 for %s, so acks=all accepts a single copy while the others are down. To require two: `%s`",
			abbreviateNames(low),
			r.Command("topic alter "+low[0]+" --config min.insync.replicas=2"),
		)
	}
	if len(high) > 0 {
		r.Notef("min.insync.replicas of %s requires every replica, so acks=all fails while one is down",
			abbreviateNames(high))
	}
}

func abbreviateNames(names []string) string {
	const most = 5
	return textfile.JoinFirst(names, most)
}
