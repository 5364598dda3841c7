package status

import (
	"cmp"
	"context"
	"errors"
	"strconv"
	"time"

	"strandline/metadata/access"
	"strandline/tiering/location"
	"strandline/tiering/verify"
)

// verifyStore starts a `tier verify` run or polls its progress. The run covers the topics that the caller may describe.
func (r *Reporter) verifyStore(ctx context.Context, q Query) (verify.Progress, error) {
	if r.Parts == nil {
		return verify.Progress{}, errors.New("this node runs no broker; ask a broker to verify the store")
	}
	if r.Broker.Store.Attached {
		return verify.Progress{}, location.ErrAttached
	}
	asked := q.url.Query()
	rate, rateErr := strconv.ParseInt(asked.Get("rate"), 10, 64)
	seen, seenErr := strconv.Atoi(asked.Get("seen"))
	newerThan, ageErr := time.ParseDuration(cmp.Or(asked.Get("newerThan"), "0"))
	if err := errors.Join(rateErr, seenErr, ageErr); err != nil {
		return verify.Progress{}, err
	}
	req := verify.Request{
		ID:             asked.Get("run") + " " + q.caller.Principal,
		WholeStore:     q.topic == nil,
		BytesPerSecond: rate,
		Seen:           seen,
	}
	req.NewerThan = newerThan
	for t := range q.img.Topics() {
		if q.includesTopic(t) {
			req.Topics = append(req.Topics, t)
		} else {
			req.WholeStore = false
		}
	}
	// Limit the run unless the caller has Alter on the cluster, because reading the store costs money and bandwidth.
	req.Capped = !q.caller.MayList(access.Alter, access.Cluster, access.ClusterName)
	req.Began = func() { r.Audit.TierVerify(q.caller.Caller, asked.Get("topic"), req.Rate()) }
	progress, err := r.Parts.Verifier.StartOrPoll(ctx, req)
	return redactVerification(q.filter, progress), err
}
