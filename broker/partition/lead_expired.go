package partition

import (
	"time"

	"strandline/broker/storage/recordbatch"
	"strandline/broker/storage/retention"
	"strandline/metadata/config"
)

// ordinaryDelayMax is the age that a sound record may have on arrival, after batching and retries. Without it, every
// record would count as expired under a retention.ms near 0.
const ordinaryDelayMax = 10 * time.Second

// ExpiredBatch describes a client's batch whose records were all older than retention.ms when they arrived. The zero
// value means that there is none.
type ExpiredBatch struct {
	Timestamp time.Time // the batch's highest
	Retention time.Duration
}

// findExpiredBatch returns the first expired batch of req, whose records must have been validated. A forwarded write has
// none, because Prepare has looked on the broker that knows the client.
func (rep *replica) findExpiredBatch(req AppendRequest, settings *config.Topic) ExpiredBatch {
	fromClient := req.Origin == FromClient && req.Forwarded == nil
	expires := settings.CleanupPolicy.Delete() && settings.RetentionTime != config.Forever
	if !fromClient || !expires || settings.TimestampType == config.LogAppendTime || rep.cfg.Expiry == nil {
		return ExpiredBatch{}
	}
	now := rep.cfg.Expiry.Now()
	limit := max(settings.RetentionTime, ordinaryDelayMax)
	for rest := req.Records; len(rest) > 0; {
		b, more, err := recordbatch.First(rest)
		if err != nil {
			break
		}
		// Retention ages a batch without timestamps from its arrival.
		stamp := time.UnixMilli(b.MaxTimestamp())
		if retention.TellsAge(b.MaxTimestamp()) && retention.TooOld(now.Sub(stamp), limit) {
			return ExpiredBatch{Timestamp: stamp, Retention: settings.RetentionTime}
		}
		rest = more
	}
	return ExpiredBatch{}
}
