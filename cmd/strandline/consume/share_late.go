package consume

import (
	"context"
	"net/url"

	"strandline/admin/report"
)

// onlyLateAttemptsRemain reports whether the unfinished records of the spans have all failed five times. Their next
// attempt may be a minute away, and need not be their last. It is false if the brokers do not tell.
func (w *shareWorker) onlyLateAttemptsRemain(ctx context.Context, spans map[int32]offsetSpan) bool {
	ctx, cancel := context.WithTimeout(ctx, w.Timeout)
	defer cancel()
	coordinator := w.cl.Admin().FindGroupCoordinators(ctx, w.share)[w.share]
	if coordinator.Err != nil {
		return false
	}
	var groups []report.Queues
	path := report.QueuesPath + "?" + url.Values{"group": {w.share}}.Encode()
	if w.cl.GetBrokerStatus(ctx, coordinator.NodeID, path, &groups) != nil || len(groups) == 0 {
		return false
	}
	return onlyLateAttempts(groups[0], w.topic, spans)
}

func onlyLateAttempts(queues report.Queues, topic string, spans map[int32]offsetSpan) bool {
	var late int64
	for _, q := range queues {
		if q.Topic != topic || q.Start >= spans[q.Partition].end {
			continue
		}
		if q.Lag == nil || *q.Lag > q.AwaitingLateAttempt {
			return false
		}
		late += q.AwaitingLateAttempt
	}
	return late > 0
}
