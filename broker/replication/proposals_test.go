package replication

import (
	"context"
	"testing"
	"testing/synctest"

	"github.com/stretchr/testify/require"

	"strandline/broker/partition"
	"strandline/internal/cluster"
	"strandline/metadata/request"
)

func TestTheControllerGetsEveryEpochOfAProposal(t *testing.T) {
	var got []request.ChangeISR
	controller := submitFunc(func(_ context.Context, req request.ChangeISRs) (request.Result, error) {
		got = req.Changes
		return request.ISRsChanged{Errs: []error{nil}}, nil
	})
	simulate(t, func(c *Config) { c.Controller = controller }, func(w *world) {
		tp := cluster.TopicPartition{Topic: cluster.TopicID{1}, Partition: 3}
		w.one.Propose(partition.ISRProposal{
			Partition:      tp,
			LeaderEpoch:    4,
			PartitionEpoch: 5,
			ISR:            []cluster.BrokerID{1, 2},
			Epochs:         []cluster.BrokerEpoch{cluster.NoBrokerEpoch, 6},
			Done:           func(error) {},
		})
		synctest.Wait()
		require.Equal(w, []request.ChangeISR{{
			Partition:      tp,
			Broker:         1,
			BrokerEpoch:    7,
			LeaderEpoch:    4,
			PartitionEpoch: 5,
			ISR:            []cluster.BrokerID{1, 2},
			Epochs:         []cluster.BrokerEpoch{cluster.NoBrokerEpoch, 6},
		}}, got)
	})
}

// After a refusal, a leader stops waiting for the proposed member. That is safe only if nothing was committed.
func TestOnlyAnAnswerForEachProposalDecidesIt(t *testing.T) {
	for name, c := range map[string]struct {
		result request.Result
		err    error
	}{
		"the request failed":    {request.ISRsChanged{Errs: []error{nil}}, request.ErrIneligibleReplica},
		"another kind":          {request.LogStart{}, nil},
		"an outcome is missing": {request.ISRsChanged{}, nil},
	} {
		controller := submitFunc(func(context.Context, request.ChangeISRs) (request.Result, error) {
			return c.result, c.err
		})
		simulate(t, func(c *Config) { c.Controller = controller }, func(w *world) {
			var outcome error
			w.one.Propose(partition.ISRProposal{Done: func(err error) { outcome = err }})
			synctest.Wait()
			require.ErrorIs(w, outcome, request.ErrOutcomeUnknown, name)
			require.NotErrorIs(w, outcome, request.ErrIneligibleReplica, name)
		})
	}
}
