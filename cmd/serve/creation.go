package serve

import (
	"context"
	"errors"
	"time"

	"strandline/metadata/request"
	"strandline/metadata/watch"
)

// brokersRetryEvery is the pause before a creation that lacks brokers is repeated.
const brokersRetryEvery = 200 * time.Millisecond

// awaitBrokers repeats the creation of the topics that lack brokers, and updates
// their outcomes. It gives up just before ctx's deadline, so that the client still
// reads the reason.
func awaitBrokers(ctx context.Context, controller watch.Submitter, req request.CreateTopics, outcomes []request.CreatedTopic) {
	deadline, _ := ctx.Deadline()
	margin := brokersRetryEvery + min(time.Until(deadline)/10, time.Second)
	for time.Until(deadline) > margin {
		var pending []int
		again := req
		again.Topics = nil
		for i, o := range outcomes {
			if errors.Is(o.Err, request.ErrBrokersPending) {
				pending, again.Topics = append(pending, i), append(again.Topics, req.Topics[i])
			}
		}
		if len(pending) == 0 {
			return
		}
		select {
		case <-time.After(brokersRetryEvery):
		case <-ctx.Done():
			return
		}
		result, err := controller.Submit(ctx, again)
		created, _ := result.(request.CreateTopicsResult)
		for j, i := range pending {
			if err != nil {
				outcomes[i].Err = err
			} else {
				outcomes[i] = created.Topics[j]
			}
		}
	}
}
