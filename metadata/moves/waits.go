package moves

import (
	"fmt"
	"slices"
	"strings"

	"strandline/metadata/cluster"
	"strandline/metadata/image"
	"strandline/metadata/placement"
	"strandline/metadata/request"
)

// Waits lists what holds up the running moves and the drains. stuck comes from the latest plan.
func Waits(img *image.Image, leaving []cluster.BrokerID, stuck []placement.Stuck) []request.Wait {
	var w waits
	w.addStuck(img, stuck)
	for t := range img.Topics() {
		for n, p := range t.Partitions {
			if p.Reassigning() || p.Leader == cluster.NoBroker {
				w.addPartition(img, leaving, t, int32(n))
			}
		}
	}
	return w.list()
}

// waits has one entry for each cause and broker. Its message names the first partition.
type waits []request.Wait

func (w *waits) add(cause request.WaitCause, id cluster.BrokerID, message func() string) {
	at := slices.IndexFunc(*w, func(o request.Wait) bool { return o.Cause == cause && o.Broker == id })
	if at < 0 {
		at, *w = len(*w), append(*w, request.Wait{Cause: cause, Broker: id, Message: message()})
	}
	(*w)[at].Partitions++
}

func (w waits) list() []request.Wait {
	for n := range w {
		if w[n].Partitions > 1 {
			w[n].Message += fmt.Sprintf(" This concerns %d partitions.", w[n].Partitions)
		}
	}
	return w
}

func (w *waits) addPartition(img *image.Image, leaving []cluster.BrokerID, t *image.Topic, number int32) {
	p := t.Partitions[number]
	_, own := img.OwnMove(cluster.TopicPartition{Topic: t.ID, Partition: number})
	left := first(p.Replicas, func(id cluster.BrokerID) bool { return slices.Contains(leaving, id) })
	down := first(p.Adding, func(id cluster.BrokerID) bool { return !running(img, id) })
	add := func(cause request.WaitCause, id cluster.BrokerID, format string, args ...any) {
		w.add(cause, id, func() string { return fmt.Sprintf("%s-%d ", t.Name, number) + fmt.Sprintf(format, args...) })
	}
	switch {
	case !own && left == cluster.NoBroker:
	case p.Leader == cluster.NoBroker:
		add(request.WaitOffline, left, "is offline, so it cannot be copied. Start one of the brokers %v, with an empty disk if its own is lost. "+
			"If the partition stays offline, `strandline cluster status` shows how to elect a leader.", p.Replicas)
	case !own:
		add(request.WaitReassignment, left, "is in a reassignment that a client has started. Wait for it, or cancel it.")
	case down != cluster.NoBroker:
		add(request.WaitBroker, down, "is moving to broker %d, which is down. Start it, or drain it.", down)
	case first(p.Adding, func(id cluster.BrokerID) bool { return !slices.Contains(p.ISR, id) }) == cluster.NoBroker:
		add(request.WaitInSync, left, "would have too few in-sync replicas. Start or drain those of the brokers %v that are down.", p.Target())
	}
}

func (w *waits) addStuck(img *image.Image, stuck []placement.Stuck) {
	for _, s := range stuck {
		if s.Racks {
			w.add(request.WaitRack, s.Broker, func() string {
				rack := "a rack that it does not use yet"
				if b, ok := img.Broker(s.Broker); ok && b.Rack != "" {
					rack = "rack " + b.Rack
				}
				return fmt.Sprintf("%s-%d would lose its spread over racks. Add a broker in %s.%s", s.Topic, s.Index, rack, unusable(img, s))
			})
			continue
		}
		w.add(request.WaitRoom, s.Broker, func() string {
			remedy := "Add a broker"
			if len(s.Replicas) > 1 {
				remedy += ", or lower the replication factor"
			}
			return fmt.Sprintf("%s-%d has a replication factor of %d, and no other broker can take its replica. %s.%s",
				s.Topic, s.Index, len(s.Replicas), remedy, unusable(img, s))
		})
	}
}

// unusable says why the brokers without a replica of the partition take none.
func unusable(img *image.Image, s placement.Stuck) string {
	var text strings.Builder
	for _, m := range Members(img, img.Movement().Drained) {
		switch {
		case slices.Contains(s.Replicas, m.ID):
		case m.Leaving:
			fmt.Fprintf(&text, " Broker %d is drained.", m.ID)
		case !m.Running:
			fmt.Fprintf(&text, " Broker %d is down.", m.ID)
		case m.Cordoned:
			fmt.Fprintf(&text, " The log directories of broker %d are cordoned or have failed.", m.ID)
		}
	}
	return text.String()
}

func running(img *image.Image, id cluster.BrokerID) bool {
	b, ok := img.Broker(id)
	return ok && b.Active()
}

func first(ids []cluster.BrokerID, ok func(cluster.BrokerID) bool) cluster.BrokerID {
	if at := slices.IndexFunc(ids, ok); at >= 0 {
		return ids[at]
	}
	return cluster.NoBroker
}
