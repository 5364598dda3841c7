package moves

import (
	"fmt"
	"slices"
	"strings"

	"strandline/internal/cluster"
	"strandline/internal/textfile"
	"strandline/metadata/image"
	"strandline/metadata/placement"
	"strandline/metadata/request"
)

// WaitReasons explains why replica moves and drains are not progressing. stuck and capacity come from the latest plan.
func WaitReasons(
	img *image.Image, leaving []cluster.BrokerID, stuck []placement.StuckReplica, capacity placement.Capacity,
) []request.Wait {
	var w waitReasons
	w.addUnplaceableReplicas(img, leaving, stuck, capacity)
	for t := range img.Topics() {
		for n, p := range t.Partitions {
			if p.Reassigning() || p.Leader == cluster.NoBroker {
				w.addPartition(img, leaving, t, int32(n))
			}
		}
	}
	return w.list()
}

// waitReasons lists why moves wait, with one entry for each distinct reason.
type waitReasons []waitReason

type waitReason struct {
	request.Wait
	text  string // the message without the name of its first partition
	last  partition
	names []string // of the first partitions that wait for room on a disk
}

// namedPartitionsMax bounds the partitions that one message names.
const namedPartitionsMax = 24

type partition struct {
	topic string
	index int32
}

// add records why a partition's move is blocked. Partitions with the same cause and broker, or the same text, share an
// entry.
func (w *waitReasons) add(cause request.WaitCause, id cluster.BrokerID, p partition, describe func() string) {
	at := slices.IndexFunc(*w, func(o waitReason) bool { return o.Cause == cause && o.Broker == id })
	if at < 0 {
		text := describe()
		if at = slices.IndexFunc(*w, func(o waitReason) bool { return o.text == text }); at < 0 {
			first := request.Wait{Cause: cause, Broker: id, Message: fmt.Sprintf("%s-%d %s", p.topic, p.index, text)}
			at, *w = len(*w), append(*w, waitReason{Wait: first, text: text})
		}
	}
	if entry := &(*w)[at]; entry.last != p {
		entry.last = p
		entry.Partitions++
		if (cause == request.WaitNearlyFull || cause == request.WaitDisk) && len(entry.names) < namedPartitionsMax {
			entry.names = append(entry.names, fmt.Sprintf("%s-%d", p.topic, p.index))
		}
	}
}

func (w waitReasons) list() (all []request.Wait) {
	for _, entry := range w {
		if entry.Partitions > 1 {
			entry.Message += fmt.Sprintf(" This concerns %d partitions%s.", entry.Partitions, entry.namesText())
		}
		all = append(all, entry.Wait)
	}
	return all
}

func (w waitReason) namesText() string {
	if len(w.names) == 0 {
		return ""
	}
	text := ": " + strings.Join(w.names, ", ")
	if more := int(w.Partitions) - len(w.names); more > 0 {
		text += " " + textfile.AndMore(more)
	}
	return text
}

func (w *waitReasons) addPartition(img *image.Image, leaving []cluster.BrokerID, t *image.Topic, number int32) {
	p := t.Partitions[number]
	_, own := img.MoveStartedByController(cluster.TopicPartition{Topic: t.ID, Partition: number})
	left := firstBroker(p.Replicas, func(id cluster.BrokerID) bool { return slices.Contains(leaving, id) })
	down := firstBroker(p.Adding, func(id cluster.BrokerID) bool { return !isRunning(img, id) })
	add := func(cause request.WaitCause, id cluster.BrokerID, format string, args ...any) {
		w.add(cause, id, partition{t.Name, number}, func() string { return fmt.Sprintf(format, args...) })
	}
	switch {
	case !own && left == cluster.NoBroker:
	case p.Leader == cluster.NoBroker:
		add(request.WaitOffline, left,
			"is offline, so it cannot be copied. Start one of the brokers %v, with an empty disk if its own is lost. "+
				"If the partition stays offline, `strandline cluster status` shows how to elect a leader.", p.Replicas)
	case !own:
		add(request.WaitReassignment, left, "is in a reassignment that a client has started. Wait for it, or cancel it.")
	case down != cluster.NoBroker:
		add(request.WaitBroker, down, "is moving to broker %d, which is down. Start it, or drain it.", down)
	case firstBroker(p.Adding, func(id cluster.BrokerID) bool { return !slices.Contains(p.ISR, id) }) == cluster.NoBroker:
		add(request.WaitInSync, left,
			"would have too few in-sync replicas. Start or drain those of the brokers %v that are down.", p.TargetReplicas())
	}
}

func isRunning(img *image.Image, id cluster.BrokerID) bool {
	b, ok := img.Broker(id)
	return ok && b.Active()
}

func firstBroker(ids []cluster.BrokerID, ok func(cluster.BrokerID) bool) cluster.BrokerID {
	if at := slices.IndexFunc(ids, ok); at >= 0 {
		return ids[at]
	}
	return cluster.NoBroker
}
