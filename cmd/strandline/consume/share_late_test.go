package consume

import (
	"testing"

	"github.com/stretchr/testify/require"

	"strandline/admin/report"
)

func TestAWorkerEndsOnlyIfNothingButLateAttemptsRemain(t *testing.T) {
	queue := func(topic string, partition int32, start, lag, late int64) report.Queue {
		q := report.Queue{Topic: topic, Partition: partition, Start: start, Lag: &lag}
		q.AwaitingLateAttempt = late
		return q
	}
	failed := queue("t", 0, 3, 2, 2)
	for name, c := range map[string]struct {
		queues report.Queues
		ends   bool
	}{
		"only failed records":        {report.Queues{failed, queue("t", 1, 10, 0, 0)}, true},
		"work in another topic":      {report.Queues{failed, queue("u", 1, 0, 5, 0)}, true},
		"other work beside them":     {report.Queues{queue("t", 0, 3, 3, 2)}, false},
		"work in another partition":  {report.Queues{failed, queue("t", 1, 9, 1, 0)}, false},
		"failures beyond the span":   {report.Queues{queue("t", 0, 9, 1, 0), queue("t", 1, 10, 4, 4)}, false},
		"a leader that does not say": {report.Queues{failed, {Topic: "t", Partition: 1}}, false},
		"no queue":                   {nil, false},
	} {
		require.Equal(t, c.ends, onlyLateAttempts(c.queues, "t", map[int32]offsetSpan{0: {end: 10}, 1: {end: 10}}), name)
	}
}
