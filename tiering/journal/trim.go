package journal

import (
	"context"
	"errors"
	"time"

	"strandline/broker/partition"
	"strandline/internal/chans"
	"strandline/internal/cluster"
	"strandline/tiering/location"
)

const (
	// trimWaitMax is how long a trim waits for the store. It frees a disk, so it must work during an outage too.
	trimWaitMax = 5 * time.Second
	trimPoll    = 20 * time.Millisecond
)

// AwaitTrim returns nil once a trim to a log start offset may be acknowledged (J10). It waits for the manifest, which
// needs this leader and a quorum. A stop may take both away, and a recovery would then bring the records back.
func (s *Service) AwaitTrim(ctx context.Context, tp cluster.TopicPartition, start cluster.Offset) error {
	wait := trimWaitMax
	if deadline, ok := ctx.Deadline(); ok {
		wait = min(wait, time.Until(deadline)/2)
	}
	for giveUp := time.Now().Add(wait); start > 0 && s.Interval() > 0; {
		l, covered := s.coveredLog(tp)
		if !covered {
			return nil
		}
		if !l.Leading {
			return partition.ErrNotLeader // the client repeats the trim, and the next leader saves it
		}
		switch saved, err := s.cfg.SaveLogStart(tp, l.LeaderEpoch, start); {
		case saved:
			return nil
		case errors.Is(err, location.ErrAwaitsClaim): // that wait after a start ends by itself, and is no outage
			giveUp = time.Now().Add(wait)
		case s.cfg.Ownership.MayDelete() != nil || time.Now().After(giveUp):
			return s.cfg.CatchUp(ctx) // if only the store is missing, the rounds go on trying
		}
		if !chans.Sleep(ctx, trimPoll) {
			return ctx.Err()
		}
	}
	return nil
}
