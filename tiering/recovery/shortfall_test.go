package recovery

import (
	"context"
	"slices"
	"testing"

	"github.com/stretchr/testify/require"

	"strandline/broker/storage/leaderepoch"
	"strandline/internal/cluster"
	"strandline/internal/finding"
	"strandline/metadata/request"
	"strandline/tiering/manifest"
)

// V14. The catalog ends at offset 300. The objects lack values from 400 on, and rely on the records below 1200.
func TestAShortfallIsFilledOrNamed(t *testing.T) {
	const kept, dropped = "restored-log-replaces-the-store", "new-records-may-be-dropped"
	tp := firstPartition("t")
	for name, c := range map[string]struct {
		log      LogTail
		storeEnd cluster.Offset // with the journal
		isTail   bool
		want     []finding.Code
	}{
		"a log from before the outage":   {tailOf(400, 0), 1000, false, []finding.Code{codeKeysMayBeMissing}},
		"a shorter log":                  {tailOf(401, 0), 1000, false, []finding.Code{kept}},
		"a longer log":                   {tailOf(1199, 0), 1000, false, nil},
		"a log with the basis":           {tailOf(1200, 0), 1000, false, nil},
		"a log of another history":       {tailOf(1200, uploadedMs+1), 1000, false, []finding.Code{kept}},
		"a tail":                         {tailOf(700, 0), 1000, true, []finding.Code{codeKeysMayBeMissing}},
		"a tail of another history":      {tailOf(1200, uploadedMs+1), 1000, true, []finding.Code{dropped, codeKeysMayBeMissing}},
		"the journal has the successors": {tailOf(300, 0), 1200, false, nil},
	} {
		r := newRestoredCluster(t)
		r.log = c.log
		v, s := r.ownSurvey(r.saved), r.service()
		s.cfg.WholeLogs = func(context.Context, cluster.TopicID) request.WholeLogs {
			return request.WholeLogs{{Partition: tp, Broker: 1}: !c.isTail}
		}
		stored := v.partition(tp)
		stored.Summary.RemoteEnd, stored.End, stored.Ahead, stored.UploadedMs = 300, c.storeEnd, true, uploadedMs
		stored.Epochs = []leaderepoch.Entry{{Epoch: 3}}
		if c.log.WrittenMs > uploadedMs {
			r.log.Epoch = new(cluster.LeaderEpoch(4))
		}
		stored.Shortfall = manifest.Shortfall{From: 400, Basis: 1200}
		s.readDisputedTails(t.Context(), &job{}, v)
		s.readFillingLogs(t.Context(), v)
		p := r.planFrom(v)
		p.planShortfalls()
		var got []finding.Code
		for _, loss := range p.plan.Lost {
			got = append(got, loss.Code)
		}
		require.Equal(t, c.want, got, name)
		require.Equal(t, c.log.End == 1199, p.warning(kept) != "", name)
		require.Equal(t, slices.Contains(got, kept) || c.log.End == 1199, p.filling[tp].logs != nil, name)
	}
}
