package chaos

import (
	"context"
	"fmt"

	"github.com/twmb/franz-go/pkg/kmsg"

	"strandline/integration/kit/history"
)

// A plan with SeveralFetchers gives followers several connections to each leader, changes their number under load, and
// breaks single ones. The seed's other faults stay the same.

const fetchersKey = "num.replica.fetchers"

// HasSeveralFetchers is true for half of the seeds, odd and even ones alike.
func HasSeveralFetchers(seed uint64) bool { return seed%4 == 1 || seed%4 == 2 }

// startChangingFetchers has an operator set another number now and then.
func (r *run) startChangingFetchers(ctx context.Context) {
	if !r.plan.SeveralFetchers {
		return
	}
	r.spawn(ctx, r.partitions[0], 10*r.plan.Pace, func(w *worker) error {
		number := setting{fetchersKey, fmt.Sprint(pick(w.rng, 1, 2, 3, 3, 4, 8))}
		err := w.alterConfig(max(w.at.Leader, 1), kmsg.ConfigResourceTypeBroker, "", number)
		r.history.Addf(history.Note, "operator: set %s=%s: %v", number.key, number.value, err)
		return nil
	})
}

// breakFetches breaks, for each node, one of the connections on which it follows a leader.
func (r *run) breakFetches() {
	if !r.plan.SeveralFetchers {
		return
	}
	for _, node := range r.nodes {
		r.inject(Fault{Kind: BreakFetch, Node: node})
	}
}
