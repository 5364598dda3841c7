package repair

import (
	"context"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"

	"strandline/broker/partition"
	"strandline/internal/cluster"
	"strandline/metadata/request"
	"strandline/metadata/watch"
)

// replacements counts the requests to replace a backup, and passes the others on.
type replacements struct {
	watch.Submitter
	count int
}

func (r *replacements) Submit(ctx context.Context, req request.Request) (request.Result, error) {
	if _, ok := req.(request.ReplaceBackup); ok {
		r.count++
		return nil, nil
	}
	return r.Submitter.Submit(ctx, req)
}

// M7
func TestAWholeLogReplacesABackupThatNoRepairCanMend(t *testing.T) {
	for name, c := range map[string]struct {
		offsets []cluster.Offset
		lost    bool
		whole   []cluster.BrokerID
		want    int
	}{
		"a compacted log":       {[]cluster.Offset{0, 2}, true, []cluster.BrokerID{1, 2}, 1},
		"a follower has a tail": {[]cluster.Offset{0, 2}, true, []cluster.BrokerID{1}, 0},
		"the object is intact":  {[]cluster.Offset{0, 2}, false, []cluster.BrokerID{1, 2}, 0},
		"one upload mends it":   {[]cluster.Offset{0, 1, 2}, true, []cluster.BrokerID{1, 2}, 0},
	} {
		synctest.Test(t, func(t *testing.T) {
			w := newWorld(t, nil)
			b := w.newBroker(1)
			b.host(uploadedEpoch, c.offsets...)
			settings := b.replica.Settings()
			settings.KeepsWholeLogs = true
			b.replica.SetConfig(settings)
			both := []cluster.BrokerID{1, 2}
			_, err := b.replica.BeginRole(
				partition.Leadership{Leader: 1, LeaderEpoch: currentEpoch + 1, Replicas: both, ISR: both},
			)
			require.NoError(t, err)
			w.catalog.SetEpoch(w.tp, currentEpoch+1)
			b.wholeLogs = request.WholeLogs{}
			for _, id := range c.whole {
				b.wholeLogs[request.Replica{Partition: w.tp, Broker: id}] = true
			}
			asked := &replacements{Submitter: w.catalog}
			b.cfg.Submitter = asked
			if c.lost {
				w.loseObject()
			}
			b.suspectObject()
			time.Sleep(time.Millisecond)
			b.repairAll()
			require.Equal(t, c.want, asked.count, name)
		})
	}
}
