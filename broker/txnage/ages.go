// Package txnage tells how long a partition's transaction has been open, for reports and metrics.
//
// A replica knows only when its process first saw the transaction, which is too late after a restart or a move.
// Producers choose their timestamps, so the records give no age either. The coordinator stores the start, so this
// package asks the coordinators. They answer with ages, because their clocks may differ from this broker's.
//
// Owns: the coordinators' last answers. May not touch: the state of transactions.
//
// Goroutines: one for each broker that is asked, until Ages.Of returns.
//
// Errors: none. Without a coordinator's answer, the age counts from when the replica first saw the transaction.
package txnage

import (
	"context"
	"maps"
	"sync"
	"time"

	"strandline/broker/storage/producerstate"
	"strandline/broker/txn"
	"strandline/internal/cluster"
	"strandline/internal/peer"
	"strandline/metadata/image"
)

const (
	method = "txn.ages"
	// askTimeout bounds how long a silent coordinator delays a report.
	askTimeout = 500 * time.Millisecond
	// askPause is the least time between two rounds of questions, so that the partitions of a report share one.
	askPause = time.Second
)

// ByProducer holds the ages of the open transactions that one broker coordinates.
type ByProducer = map[cluster.ProducerID]time.Duration

// Config configures Ages. Every field is required.
type Config struct {
	Mesh  *peer.Mesh
	Image func() *image.Image
	// Coordinated returns this broker's own answer.
	Coordinated func() ByProducer
	Now         func() time.Time // the clock of producerstate.OpenTxn.Since
}

// Ages is safe for concurrent use.
type Ages struct {
	cfg Config
	// turn guards the fields below. It is no mutex, because it is held over calls to other brokers.
	turn      chan struct{}
	answers   map[cluster.BrokerID]answer
	nextRound time.Time
}

type answer struct {
	asked, received time.Time
	ages            ByProducer
}

// New also begins to answer the other brokers.
func New(cfg Config) *Ages {
	peer.Handle(cfg.Mesh, method, peer.InterBroker, func(context.Context, peer.Identity, struct{}) (ByProducer, error) {
		return cfg.Coordinated(), nil
	})
	return &Ages{cfg: cfg, turn: make(chan struct{}, 1), answers: map[cluster.BrokerID]answer{}}
}

// Of returns the age of a transaction that is open in a local replica. It may wait for askTimeout.
func (a *Ages) Of(t producerstate.OpenTxn) time.Duration {
	a.turn <- struct{}{}
	defer func() { <-a.turn }()
	start, known := a.startOf(t)
	mirrored := t.ProducerID&producerstate.MirroredBit != 0 // its coordinator is in another cluster
	if !known && !mirrored && !time.Now().Before(a.nextRound) {
		a.askCoordinators()
		start, _ = a.startOf(t)
	}
	return max(0, a.cfg.Now().Sub(start))
}

// startOf returns the earliest known time at which t was open, and whether a coordinator has named its producer.
func (a *Ages) startOf(t producerstate.OpenTxn) (start time.Time, known bool) {
	start = t.Since
	for _, got := range a.answers {
		age, named := got.ages[t.ProducerID]
		// An answer from before t was seen may be about the producer's previous transaction.
		if !named || !got.asked.After(t.Since) {
			continue
		}
		known = true
		if began := got.received.Add(-age); began.Before(start) {
			start = began
		}
	}
	return start, known
}

// askCoordinators asks them all, because a replica does not know the transactional id that selects one. A broker that
// does not answer keeps its last answer.
func (a *Ages) askCoordinators() {
	topic, exists := a.cfg.Image().Topic(txn.Topic)
	if !exists {
		return
	}
	coordinators := map[cluster.BrokerID]bool{}
	for _, p := range topic.Partitions {
		coordinators[p.Leader] = true
	}
	delete(coordinators, cluster.NoBroker)

	var mu sync.Mutex
	asked := a.cfg.Now()
	peer.AskAll(maps.All(coordinators), func(id cluster.BrokerID, _ bool) {
		ages, err := a.ask(id)
		if err != nil {
			return
		}
		mu.Lock()
		defer mu.Unlock()
		a.answers[id] = answer{asked: asked, received: a.cfg.Now(), ages: ages}
	})
	a.nextRound = time.Now().Add(askPause)
}

func (a *Ages) ask(id cluster.BrokerID) (ByProducer, error) {
	if id == a.cfg.Mesh.Self().Node {
		return a.cfg.Coordinated(), nil
	}
	ctx, cancel := context.WithTimeout(context.Background(), askTimeout)
	defer cancel()
	return peer.CallBroker[ByProducer](ctx, a.cfg.Mesh, id, method, struct{}{})
}
