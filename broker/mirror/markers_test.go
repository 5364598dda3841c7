package mirror

import (
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"strandline/internal/cluster"
	"strandline/metadata/request"
)

func TestMarkerIsKept(t *testing.T) {
	now := time.UnixMilli(1 << 40)
	longAgo := now.Add(-55 * time.Minute)
	for name, c := range map[string]struct {
		change func(*MarkerQuestion)
		kept   bool
	}{
		"a first copy":                {func(*MarkerQuestion) {}, true},
		"no note":                     {func(q *MarkerQuestion) { q.Served = nil }, false},
		"an unknown cleaner":          {func(q *MarkerQuestion) { q.Cleaner.KeepsMarkers = false }, false},
		"another broker":              {func(q *MarkerQuestion) { q.Broker++ }, false},
		"another epoch":               {func(q *MarkerQuestion) { q.Epoch++ }, false},
		"no epochs":                   {func(q *MarkerQuestion) { q.Epoch, q.Served.Epoch = -1, -1 }, false},
		"served by an earlier leader": {func(q *MarkerQuestion) { q.LastBatch = 9 }, false},
		"served long ago":             {func(q *MarkerQuestion) { q.Served.SinceMs = longAgo.UnixMilli() }, false},
		"caught up since": {
			func(q *MarkerQuestion) { q.Served.SinceMs, q.SyncedAt = longAgo.UnixMilli(), now }, true,
		},
		"the backlog of a tier":      {func(q *MarkerQuestion) { q.Cleaner.Tiered = true }, false},
		"a tier that is off now":     {func(q *MarkerQuestion) { q.Served.Tiered = true }, false},
		"past the backlog of a tier": {func(q *MarkerQuestion) { q.Cleaner.Tiered, q.LogEnd = true, 100 }, true},
		"no retention":               {func(q *MarkerQuestion) { q.DeleteRetention = 0 }, false},
	} {
		q := MarkerQuestion{
			LastBatch:       10,
			LogEnd:          20,
			Broker:          1,
			Epoch:           5,
			Cleaner:         SourceCleaner{KeepsMarkers: true},
			DeleteRetention: time.Hour,
			SyncedAt:        longAgo,
			Served: &request.SourceLeader{
				Broker:  1,
				Epoch:   5,
				From:    10,
				End:     100,
				SinceMs: now.Add(-50 * time.Minute).UnixMilli(),
			},
		}
		c.change(&q)
		require.Equal(t, c.kept, q.MarkerIsKept(now), name)
	}
}

func TestInSyncReplicaWithoutRoom(t *testing.T) {
	type low = map[cluster.BrokerID][]cluster.DirectoryID
	p := Placement{
		Replicas: []cluster.BrokerID{1, 2, 3, 4},
		ISR:      []cluster.BrokerID{4, 2, 1},
		Dirs:     []cluster.DirectoryID{{1}, {2}, {3}, {}},
	}
	for name, c := range map[string]struct {
		low  low
		want cluster.BrokerID
	}{
		"all have room":        {nil, cluster.NoBroker},
		"in sync":              {low{2: {{9}, {2}}}, 2},
		"another directory":    {low{2: {{9}}}, cluster.NoBroker},
		"outside the ISR":      {low{3: {{3}}}, cluster.NoBroker},
		"no replica":           {low{5: {{2}}}, cluster.NoBroker},
		"an unknown directory": {low{4: {{9}}}, 4},
	} {
		broker, found := p.InSyncReplicaWithoutRoom(c.low)
		require.Equal(t, c.want, broker, name)
		require.Equal(t, c.want != cluster.NoBroker, found, name)
	}
}
