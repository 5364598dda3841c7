package node

import (
	"context"

	"strandline/internal/peer"
	"strandline/metadata/longestlog"
)

const methodDescribeLogs = "metadata.describe-logs"

// DescribeLogsFunc answers the controller's questions about a broker's logs. It may wait for a disk.
type DescribeLogsFunc func(longestlog.Query) []longestlog.Answer

// answeredLogQuery is the outcome of one query. It has no answers if the call failed.
type answeredLogQuery struct {
	query   longestlog.Query
	answers []longestlog.Answer
}

// AnswerLogQueries makes this node describe its logs to any controller. Call it before the broker registers.
func (n *Node) AnswerLogQueries(describe DescribeLogsFunc) {
	n.describeLogs.Store(&describe)
	peer.Handle(n.cfg.Mesh, methodDescribeLogs, peer.InterBroker|peer.Controller,
		func(_ context.Context, _ peer.Identity, q longestlog.Query) ([]longestlog.Answer, error) {
			return describe(q), nil
		})
}

// queryLogs returns a broker's answers, or none if it fails or takes too long.
func (n *Node) queryLogs(ctx context.Context, q longestlog.Query) []longestlog.Answer {
	ctx, cancel := context.WithTimeout(ctx, longestlog.WaitMax)
	defer cancel()
	if describe := n.describeLogs.Load(); describe != nil && q.Broker == n.id {
		own := make(chan []longestlog.Answer, 1)
		go func() { own <- (*describe)(q) }() // a hung log directory must not keep the loop from closing
		select {
		case answers := <-own:
			return answers
		case <-ctx.Done():
			return nil
		}
	}
	to, ok := n.endpoint(q.Broker)
	if !ok {
		return nil
	}
	answers, err := peer.Call[[]longestlog.Answer](ctx, n.cfg.Mesh, to, methodDescribeLogs, q)
	if err != nil {
		n.log.Debug("a broker did not describe its logs", "broker", q.Broker, "err", err)
		return nil
	}
	return answers
}

// startLogQuery asks a broker on another goroutine, and passes the outcome to the loop.
func (l *controllerLoop) startLogQuery(q longestlog.Query) {
	l.wg.Go(func() {
		answers := askBrokers(l, func(ctx context.Context) []longestlog.Answer { return l.live.n.queryLogs(ctx, q) })
		select {
		case l.logsDescribed <- answeredLogQuery{q, answers}:
		case <-l.stopped:
		}
	})
}
