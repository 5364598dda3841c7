package api

import (
	"github.com/twmb/franz-go/pkg/kmsg"

	"strandline/metadata/image"
	"strandline/metadata/request"
)

// throttle charges the request's processing time to the client's quota and sets the response's throttle time.
func (c *Conn) throttle(resp kmsg.Response) {
	c.Quota.ChargeRequestTime()
	if r, ok := resp.(kmsg.SetThrottleResponse); ok {
		r.SetThrottle(c.Quota.ThrottleMillis())
	}
}

// mutationQuota applies controller_mutation_rate to the topics of one request.
type mutationQuota[T any] struct {
	conn *Conn
	// strict is true if the request's version supports the THROTTLING_QUOTA_EXCEEDED error.
	strict bool
	// partitions is how many partitions a topic's change creates or deletes.
	partitions func(T) int
}

// admit charges each topic to the mutation quota in order, and returns the admitted topics with their indexes in the
// response. It calls refuse with the index of each throttled topic.
func (m mutationQuota[T]) admit(topics []T, responseIndexes []int, refuse func(at int, o outcome)) ([]T, []int) {
	kept := 0
	for i, topic := range topics {
		if m.conn.Quota.ChargeMutation(m.partitions(topic), m.strict) {
			topics[kept], responseIndexes[kept] = topic, responseIndexes[i]
			kept++
		} else {
			refuse(responseIndexes[i], errorOutcome(codeThrottlingQuotaExceeded, "The throttling quota has been exceeded."))
		}
	}
	return topics[:kept], responseIndexes[:kept]
}

// refundIfRefused returns a topic's quota charge if its change was refused. A timeout is not refunded, since the change
// may still happen.
func (m mutationQuota[T]) refundIfRefused(topic T, code int16) {
	if code != codeNone && code != codeRequestTimedOut {
		m.conn.Quota.RefundMutation(m.partitions(topic))
	}
}

// partitionsCreated returns a function that counts the partitions that a creation adds: 0 if the topic exists.
func (h *Handler) partitionsCreated(validateOnly bool) func(request.NewTopic) int {
	img := h.cfg.Cluster.Image()
	return func(t request.NewTopic) int {
		switch _, exists := img.Topic(t.Name); {
		case exists || validateOnly:
			return 0
		case len(t.Assignment) > 0:
			return len(t.Assignment)
		case t.Partitions == -1:
			return int(h.cfg.Broker.TopicDefaults(img.WithRegisteredTopicDefaults(h.cfg.Broker.Static)).Partitions)
		}
		return int(t.Partitions)
	}
}

func partitionsDeleted(img *image.Image) func(request.TopicRef) int {
	return func(ref request.TopicRef) int {
		if t, code := lookUpTopic(img, ref.Name == "", ref.Name, ref.ID); code == codeNone {
			return len(t.Partitions)
		}
		return 0
	}
}

func partitionsAdded(img *image.Image, validateOnly bool) func(request.MorePartitions) int {
	return func(more request.MorePartitions) int {
		if t, ok := img.Topic(more.Name); ok && !validateOnly {
			return int(more.Total) - len(t.Partitions)
		}
		return 0
	}
}
