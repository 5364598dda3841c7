package replication

import (
	"context"
	"fmt"
	"slices"
	"sync"
	"time"

	"strandline/broker/partition"
	"strandline/internal/chans"
	"strandline/internal/cluster"
	"strandline/metadata/request"
)

const (
	proposalsPerRequest = 1000
	proposalTimeout     = 5 * time.Second
)

// proposalQueue holds the ISR proposals that wait for the current controller request to finish. Each partition has at
// most one proposal outstanding.
type proposalQueue struct {
	mu      sync.Mutex
	waiting []partition.ISRProposal
	added   chan struct{}
}

// Propose implements partition.ISRChanger. It makes one attempt; the partition retries.
func (m *Manager) Propose(p partition.ISRProposal) {
	q := &m.proposals
	q.mu.Lock()
	defer q.mu.Unlock()
	q.waiting = append(q.waiting, p)
	chans.Signal(q.added)
}

func (m *Manager) sendProposals() {
	for q := &m.proposals; ; {
		select {
		case <-q.added:
		case <-m.ctx.Done():
			return
		}
		q.mu.Lock()
		waiting := q.waiting
		q.waiting = nil
		q.mu.Unlock()
		// The metadata log has one record for each run of a topic's partitions, and every node copies the topic for each
		// command.
		slices.SortStableFunc(waiting, func(a, b partition.ISRProposal) int {
			return cluster.ComparePartitions(a.Partition, b.Partition)
		})
		for batch := range slices.Chunk(waiting, proposalsPerRequest) {
			for i, err := range m.submitISRProposals(batch) {
				batch[i].Done(err)
			}
		}
	}
}

// submitISRProposals returns an outcome for each proposal. If the request fails as a whole, the
// controller may still have committed any of them.
func (m *Manager) submitISRProposals(batch []partition.ISRProposal) []error {
	var req request.ChangeISRs
	epoch := m.cfg.BrokerEpoch()
	for _, p := range batch {
		req.Changes = append(req.Changes, request.ChangeISR{
			Partition:      p.Partition,
			Broker:         m.cfg.Self,
			BrokerEpoch:    epoch,
			LeaderEpoch:    p.LeaderEpoch,
			PartitionEpoch: p.PartitionEpoch,
			ISR:            p.ISR,
			Epochs:         p.Epochs,
		})
	}
	ctx, cancel := context.WithTimeout(m.ctx, proposalTimeout)
	defer cancel()
	result, err := m.cfg.Controller.Submit(ctx, req)
	if err == nil {
		if changed, ok := result.(request.ISRsChanged); ok && len(changed.Errs) == len(batch) {
			return changed.Errs
		}
		err = fmt.Errorf("the controller answered with an unfitting %T", result)
	}
	// Format err with %s, not %w, so that callers cannot mistake it for a definite refusal by the controller.
	return slices.Repeat([]error{fmt.Errorf("%w: %s", request.ErrOutcomeUnknown, err.Error())}, len(batch))
}
