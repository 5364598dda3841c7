package status

import (
	"context"

	"strandline/internal/cluster"
	"strandline/metadata/request"
)

// wholeLogsCall asks a broker which of its replicas can replace their tier.
var wholeLogsCall = brokerCall[map[int32]bool]{"tier.whole_logs", (*Reporter).localWholeLogs}

func (r *Reporter) localWholeLogs(topic cluster.TopicID) map[int32]bool {
	whole := map[int32]bool{}
	for p := range r.Replicas.All() {
		if tp := p.TopicPartition(); tp.Topic == topic && p.CanReplaceTier() {
			whole[tp.Partition] = true
		}
	}
	return whole
}

// WholeLogs asks the brokers which of a topic's replicas can replace their tier. It omits replicas that were not in
// sync beforehand, because they may be about to empty their logs.
func (r *Reporter) WholeLogs(ctx context.Context, topic cluster.TopicID) request.WholeLogs {
	img := r.Meta.Image()
	t, exists := img.TopicByID(topic)
	if !exists {
		return nil
	}
	answers, _ := wholeLogsCall.gather(ctx, r, Query{img: img, topic: t})
	logs := request.WholeLogs{}
	for i, p := range t.Partitions {
		tp := cluster.TopicPartition{Topic: t.ID, Partition: int32(i)}
		for _, id := range p.ISR {
			if answers[id][tp.Partition] {
				logs[request.Replica{Partition: tp, Broker: id}] = true
			}
		}
	}
	return logs
}
