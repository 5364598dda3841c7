package chaos

import (
	"errors"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"strandline/integration/kit/history"
)

// predecessorPartitions tells a predecessor from a topic of the workload, which has one.
const predecessorPartitions = 2

// leavePredecessors fills topics with the workload's names, and deletes them while a
// node is away. Their records are not in the history, so any that survives in the
// topic's successor counts as invented.
func (r *run) leavePredecessors() {
	e := episode{r, r.plan.rand(4), r.partitions[0]}
	r.await("creating the predecessors", func() error { return r.createTopics(predecessorPartitions) })
	r.await("forming the quorum", r.checkQuorum)
	old := newBatch(origin{id: -1}, history.ID{Producer: 9},
		[]kmsg.Record{{Key: []byte("old"), Value: make([]byte, 1200)}})
	for _, t := range r.plan.topics() {
		req := produceRequest(t.name, -1, old.bytes)
		r.await("writing to the predecessor of "+t.name, func() error {
			responses, err := r.admin.exchange(pick(e.rng, r.nodes...), req, req, req)
			if err != nil {
				return err
			}
			return kerr.ErrorForCode(responses[0].(*kmsg.ProduceResponse).Topics[0].Partitions[0].ErrorCode)
		})
	}
	if len(r.nodes) > 1 {
		e.hit(pick(e.rng, Stop, Kill, Freeze), pick(e.rng, r.nodes[1:]...))
	}
	for _, t := range r.plan.topics() {
		req := &kmsg.DeleteTopicsRequest{Version: 5, TopicNames: []string{t.name}, TimeoutMillis: brokerTimeoutMs}
		r.await("deleting the predecessor of "+t.name, func() error {
			_, err := ask(r.admin, 1, req, func(resp *kmsg.DeleteTopicsResponse) int16 { return resp.Topics[0].ErrorCode })
			if errors.Is(err, kerr.UnknownTopicOrPartition) {
				return nil
			}
			return err
		})
	}
}
