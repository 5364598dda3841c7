package seams

import (
	"fmt"
	"maps"
	"slices"
	"strconv"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kmsg"

	"strandline/tiering/recovery"
)

// anyTopic picks one of the subject's topics.
func (w *world) anyTopic() (t kadm.TopicDetail, found bool) {
	topics := w.subject.topics().Sorted()
	if len(topics) == 0 {
		return t, false
	}
	return pick(w, topics...), true
}

// brokers is the size of the smaller cluster.
func (w *world) brokers() int { return int(min(w.subject.shape.Nodes, w.twin.shape.Nodes)) }

// createTopics keeps the twin at four topics.
func createTopics(w *world) {
	for _, name := range []string{"orders", "events", "prices", "stock"} {
		if !w.twin.topics().Has(name) && (w.ahead == 0 || w.chance(2)) {
			w.create(name)
		}
	}
}

// create leaves nothing to the defaults after a loss, since they then differ on purpose.
func (w *world) create(name string) {
	own := map[string]string{}
	partitions, replicas := int32(-1), -1
	if w.losses > 0 || w.chance(2) {
		partitions, replicas = pick(w, int32(1), 2), 1+w.rng.IntN(w.brokers())
	}
	if w.losses > 0 || w.chance(2) {
		own[tierKey] = pick(w, "true", "true", "true", "false")
	}
	for _, k := range knobs {
		if w.losses > 0 || w.chance(5) || (k.key == policyKey && w.chance(3)) {
			own[k.key] = pick(w, k.values...)
		}
	}
	inherited := w.twin.describe(kmsg.ConfigResourceTypeBroker, "1").all["log.cleanup.policy"]
	if own[tierKey] == "true" && own[policyKey] == "" && inherited != "delete" {
		own[policyKey] = inherited // a new tiered topic may not inherit compact
	}
	if w.chance(2) {
		own["internal.segment.bytes"] = "1024"
	}
	maps.DeleteFunc(w.exempt, func(f fact, _ bool) bool { return f.topic == name })
	w.note("create %s, %d partitions, %d replicas, %v", name, partitions, replicas, own)
	w.both(func(c *cluster) { c.create(name, partitions, replicas, own) })
}

func (c *cluster) create(name string, partitions int32, replicas int, own map[string]string) {
	values := map[string]*string{}
	for key, value := range own {
		values[key] = &value
	}
	c.ids[name] = get(c, func() (kadm.CreateTopicResponse, error) {
		return c.CreateTopic(ctx, partitions, int16(replicas), values, name)
	}).ID
	c.sim.AwaitMetadata()
}

func (c *cluster) delete(name string) {
	c.lift(name)
	get(c, func() (kadm.DeleteTopicResponse, error) { return c.DeleteTopic(ctx, name) })
}

func deleteTopic(w *world) {
	if t, ok := w.anyTopic(); ok && w.chance(3) {
		w.note("delete %s", t.Topic)
		w.both(func(c *cluster) { c.delete(t.Topic) })
		if w.chance(2) {
			w.create(t.Topic)
		}
	}
}

func addPartition(w *world) {
	if t, ok := w.anyTopic(); ok && len(t.Partitions) < 3 && w.chance(2) {
		w.note("%s gets another partition", t.Topic)
		w.both(func(c *cluster) { c.grow(t.Topic, len(t.Partitions)+1) })
	}
}

func (c *cluster) grow(name string, partitions int) {
	get(c, func() (kadm.CreatePartitionsResponses, error) { return c.UpdatePartitions(ctx, partitions, name) })
}

func moveTopic(w *world) {
	if t, ok := w.anyTopic(); ok && w.chance(2) {
		replicas, first := 1+w.rng.IntN(w.brokers()), w.rng.Int32N(12)
		inherits := func(c *cluster) bool { return c.configs(t.Topic).own["min.insync.replicas"] == "" }
		if w.losses > 0 && (inherits(w.twin) || inherits(w.subject)) {
			replicas = t.Partitions.NumReplicas() // that key's default may follow the replicas on one side only
		}
		w.note("%s moves to %d replicas", t.Topic, replicas)
		w.both(func(c *cluster) { c.move(t.Topic, replicas, first) })
	}
}

// move reassigns all partitions of a topic to the brokers from first on, and waits for the end.
func (c *cluster) move(topic string, replicas int, first int32) {
	var req kadm.AlterPartitionAssignmentsReq
	for partition := range c.topics()[topic].Partitions {
		var brokers []int32
		for i := range int32(replicas) {
			brokers = append(brokers, 1+(first+partition+i)%c.shape.Nodes)
		}
		req.Assign(topic, partition, brokers)
	}
	get(c, func() (kadm.AlterPartitionAssignmentsResponses, error) { return c.AlterPartitionAssignments(ctx, req) })
	c.await("moving "+topic, func() error {
		for _, p := range c.topics()[topic].Partitions {
			if !slices.Equal(p.Replicas, req[topic][p.Partition]) {
				return fmt.Errorf("%w: %+v", errNotYet, p)
			}
		}
		return nil
	})
}

func partitionsFact(topic string) fact { return fact{topic, "partitions"} }

func portrayTopics(_ *world, c *cluster, p portrait) error {
	for name, t := range c.topics() {
		p[partitionsFact(name)] = fmt.Sprint(len(t.Partitions))
		p[fact{name, "has its first id"}] = fmt.Sprint(t.ID == c.ids[name])
		for n, partition := range t.Partitions {
			p[fact{name, fmt.Sprint("replicas of partition ", n)}] = fmt.Sprint(len(partition.Replicas))
		}
	}
	return nil
}

// emptied returns the untiered topics that a plan creates without records.
func (w *world) emptied(plan *recovery.Plan) (names []string) {
	twins := w.twin.topics()
	for _, t := range plan.Topics {
		hasRecords := slices.ContainsFunc(t.Partitions, func(p recovery.PlanPartition) bool { return p.End > 0 })
		if t.Action == recovery.Create && !hasRecords && twins.Has(t.Name) && !w.twin.configs(t.Name).tiered() {
			names = append(names, t.Name)
		}
	}
	return names
}

func concedeTopics(w *world, plan *recovery.Plan, before portrait) {
	for _, name := range w.emptied(plan) {
		t, own := w.twin.topics()[name], w.twin.configs(name).own
		w.twin.delete(name)
		if own[tierKey] == "" {
			own[tierKey], w.exempt[ownFact(name, tierKey)] = "false", true
		}
		last, hasQueues := lastQueue(before, t)
		if !hasQueues || int(last) == len(t.Partitions)-1 {
			w.twin.create(name, int32(len(t.Partitions)), t.Partitions.NumReplicas(), own)
			continue
		}
		// The partitions above the last queue were added later. They must be so again, or a reset gives them queues.
		w.twin.create(name, last+1, t.Partitions.NumReplicas(), own)
		w.twin.startQueue(name, last)
		w.twin.grow(name, len(t.Partitions))
		w.twin.sim.AwaitMetadata()
	}
	for _, t := range plan.Topics {
		for _, d := range t.Differences {
			replicas, _ := strconv.Atoi(d.Now)
			if d.Key == recovery.ReplicationKey && t.Mirror == "" {
				w.twin.move(t.Name, replicas, 0)
			}
		}
	}
}

func openRecoveryWindow(_ *world, file map[string]string) { file["remote.recovery.window.ms"] = month }

// lengthenRecoveryWindow sets a window of a year, which a recovery must keep.
func lengthenRecoveryWindow(w *world) {
	if w.streams[undeleteFeature] == nil || w.chance(2) { // some seeds stay without a window
		return
	}
	w.note("recovery window of a year")
	w.both(func(c *cluster) {
		c.alter(kmsg.ConfigResourceTypeBroker, "", changes{"remote.recovery.window.ms": new("31536000000")})
	})
}

// deleteOrUndelete deletes a topic by mistake, so the twin keeps it. The undelete follows
// at once or in a later round, and so perhaps on another cluster.
func deleteOrUndelete(w *world) {
	if t, ok := w.anyTopic(); ok && w.deleted == "" && w.chance(2) && w.twin.configs(t.Topic).tiered() {
		w.both(func(c *cluster) { c.liftForGood(t.Topic) })
		w.write(t, nil)
		w.both((*cluster).flush)
		w.note("delete %s by mistake", t.Topic)
		w.subject.delete(t.Topic)
		w.deleted = t.Topic
		time.Sleep(2 * time.Second) // of synctest's clock, for the deletion to reach the store
	}
	if w.deleted != "" && w.chance(2) {
		name := w.deleted
		w.deleted = ""
		w.recover(name)
		w.subject.resume()
		w.compare("after the undelete of " + name)
	}
}
