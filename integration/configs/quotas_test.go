package configs

import (
	"testing"
	"time"

	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kmsg"

	"strandline/integration/kit"
)

var quotaRows = map[string]func(*testing.T){
	"quota.window.num":                     produceBurst("quota.window.num=1000"),
	"quota.window.size.seconds":            produceBurst("quota.window.size.seconds=100"),
	"controller.quota.window.num":          mutationBurst("controller.quota.window.num=1000"),
	"controller.quota.window.size.seconds": mutationBurst("controller.quota.window.size.seconds=100"),
}

// burst shows that a window of 1,000 s allows a use of 500 s at once, and no more than that.
func burst(setting, quota string, throttled func(n *running, topic string, seconds int) bool) func(*testing.T) {
	return func(t *testing.T) {
		n := with(t, setting)
		topic := n.create(1)
		_, stderr, code := n.CLI("", "quota", "set", "--default-user", quota)
		require.Zero(t, code, stderr)
		require.False(t, throttled(n, topic, 500))
		require.True(t, throttled(n, topic, 1000))
	}
}

func produceBurst(setting string) func(*testing.T) {
	return burst(setting, "producer_byte_rate=10", func(n *running, topic string, seconds int) bool {
		return ask[*kmsg.ProduceResponse](n, kit.Produce(9, topic, 0, batch(10*seconds, time.Now()))).ThrottleMillis > 0
	})
}

func mutationBurst(setting string) func(*testing.T) {
	return burst(setting, "controller_mutation_rate=0.002", func(n *running, topic string, seconds int) bool {
		req := &kmsg.CreatePartitionsRequest{
			Version:       2,
			TimeoutMillis: 10_000,
			Topics:        []kmsg.CreatePartitionsRequestTopic{{Topic: topic, Count: int32(seconds / 250)}},
		}
		return kit.Dial(n.t, n.Addr).Call(req).(*kmsg.CreatePartitionsResponse).ThrottleMillis > 0
	})
}
