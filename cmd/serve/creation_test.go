package serve

import (
	"context"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"

	"strandline/metadata/request"
)

// growingCluster gains a broker every second.
type growingCluster struct {
	began  time.Time
	topics map[string]bool
}

func (c growingCluster) Submit(_ context.Context, req request.Request) (request.Result, error) {
	var r request.CreateTopicsResult
	for _, topic := range req.(request.CreateTopics).Topics {
		o := request.CreatedTopic{Name: topic.Name}
		switch {
		case c.topics[topic.Name]:
			o.Err = request.ErrTopicExists
		case float64(topic.Replication) > 1+time.Since(c.began).Seconds():
			o.Err = request.ErrBrokersPending
		default:
			c.topics[topic.Name] = true
		}
		r.Topics = append(r.Topics, o)
	}
	return r, nil
}

func TestCreationWaitsForBrokersPerTopic(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		ctx, cancel := context.WithTimeout(t.Context(), 10*time.Second)
		defer cancel()
		c := growingCluster{time.Now(), map[string]bool{}}
		req := request.CreateTopics{Topics: []request.NewTopic{{Name: "now", Replication: 1}, {Name: "never", Replication: 50}, {Name: "late", Replication: 9}}}
		first, _ := c.Submit(ctx, req)
		outcomes := first.(request.CreateTopicsResult).Topics
		awaitBrokers(ctx, c, req, outcomes)
		require.NoError(t, ctx.Err())
		require.Equal(t, []request.CreatedTopic{{Name: "now"}, {Name: "never", Err: request.ErrBrokersPending}, {Name: "late"}}, outcomes)
	})
}
