package status

import (
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"strandline/admin/report"
	"strandline/integration/kit/images"
	"strandline/internal/cluster"
	"strandline/metadata/access"
	"strandline/metadata/catalog"
)

type catalogWithDeletions struct {
	testCatalog
	deleted []catalog.DeletedTopic
}

func (c catalogWithDeletions) DeletedTopics() []catalog.DeletedTopic { return c.deleted }

func TestDeletedTopicsThatCanReturnAreNamed(t *testing.T) {
	bubble(t, func(k *kit) {
		const windowMs = 60_000
		nowMs := time.Now().UnixMilli()
		var deleted []catalog.DeletedTopic
		for i, name := range []string{"expired", "twice", "twice", "again", "payroll", "shop"} {
			deleted = append(deleted, catalog.DeletedTopic{
				Topic:     cluster.TopicID{byte(i + 1)},
				Name:      name,
				DeletedMs: nowMs - windowMs + int64(i)*10_000,
			})
		}
		id := func(i int) string { return deleted[i].Topic.String() }
		k.meta.catalog = catalogWithDeletions{deleted: deleted}
		k.topic("again", images.Healthy(1))
		for broker := range k.brokers {
			k.answer(broker, tierCall.method, report.Tier{Store: report.Store{RecoveryWindowMs: new(int64(windowMs))}})
		}
		k.r.Broker.TierRecoveryWindow = time.Hour // the shortest window counts

		status := fetch[report.Tier](k, report.TierPath)
		const undo = "tier recover --topic "
		require.Equal(k, []report.UndoableTopic{
			{Topic: "shop", ID: id(5), UndoUntilMs: nowMs + 50_000, Command: undo + "shop"},
			{Topic: "payroll", ID: id(4), UndoUntilMs: nowMs + 40_000, Command: undo + "payroll"},
			{Topic: "again", ID: id(3), UndoUntilMs: nowMs + 30_000, Command: undo + id(3)},
			{Topic: "twice", ID: id(2), UndoUntilMs: nowMs + 20_000, Command: undo + id(2)},
			{Topic: "twice", ID: id(1), UndoUntilMs: nowMs + 10_000, Command: undo + id(1)},
		}, status.Undoable)
		require.Len(k, status.Deleting, len(deleted), "`topic delete --wait` reads this field")
		require.Equal(k, []string{id(0)}, status.BeyondUndo())

		k.mayDescribe(map[access.ResourceType]string{access.Cluster: access.ClusterName, access.Topic: "shop"})
		require.Equal(k, "shop", fetch[report.Tier](k, report.TierPath).Undoable[0].Topic)
		require.NotContains(k, string(k.get(report.TierPath).Body), "payroll")
	})
}
