package status

import (
	"testing"

	"github.com/stretchr/testify/require"

	"strandline/broker/security/authorizer"
	"strandline/cmd/report"
	"strandline/internal/cluster"
	"strandline/metadata/access"
	"strandline/metadata/command"
	"strandline/metadata/config"
	"strandline/metadata/image"
)

func TestTextsNameOnlyTopicsThatTheCallerMayDescribe(t *testing.T) {
	tables, err := access.Tables{}.Apply([]access.Row{access.ACL{
		Resource: access.Topic, Pattern: access.Prefixed, Name: "shop", Principal: "User:a", Host: "*", Operation: access.Describe, Permission: access.Allow,
	}.Row()})
	require.NoError(t, err)
	a := authorizer.New(config.Broker{Authorizer: true}, func() access.Table[access.ACL] { return tables.ACLs }, nil)
	a.Loaded()
	q := Query{img: pausedImage(t, "pay-roll", "shop"), caller: authorizer.Rights{Authorizer: a}}
	q.caller.Principal = "User:a"

	// An older release names the first paused topic.
	told := report.Tier{
		Store:          report.Store{Warnings: []string{"other", pausedSentence + " (topics: 2, such as pay-roll); run `strandline tier resume`"}},
		DeletionErrors: []string{`pay-roll: forget the deleted topic "pay-roll": busy`, "shop-old: busy"},
	}
	shown := q.hideInTier(told)
	require.Equal(t, []string{"other", pausedSentence + " (topics: 2, such as shop); run `strandline tier resume`"}, shown.Store.Warnings)
	require.Equal(t, []string{"shop-old: busy"}, shown.DeletionErrors)
	require.Equal(t, told, Query{img: q.img}.hideInTier(told), "the admin listener hides nothing")
	require.NotContains(t, holdWarnings(q.img)[0], "such as", "an older node passes this on to any caller")

	require.Equal(t, []string{"replicas: one of a topic that you may not describe is offline; see the broker's log", "replicas: shop-1 is offline: x", "broker: starting"},
		q.hideInReasons([]string{"replicas: pay-roll-0 is offline: /d/pay-roll-0", "replicas: pay-roll-1 is offline: x", "replicas: shop-1 is offline: x", "broker: starting"}))
}

// pausedImage has topics whose deletions a recovery has paused.
func pausedImage(t *testing.T, topics ...string) *image.Image {
	img := image.Empty()
	apply := func(sequence uint64, records ...command.Record) {
		var err error
		img, _, err = img.Apply(image.Position{Index: img.Index() + 1, Term: 1}, command.Command{Level: img.Level(), ControllerEpoch: 1, Sequence: sequence, Records: records})
		require.NoError(t, err)
	}
	do := func(records ...command.Record) { apply(img.Meta().Sequence+1, records...) }
	apply(0, command.ControllerStarted{Node: 1})
	do(command.ClusterCreated{ClusterID: "c"})
	do(image.RaiseLevel(image.RecoveryLevel, 2)...)
	do(command.BrokerRegistered{ID: 1})
	for i, name := range topics {
		id, one := cluster.TopicID{byte(i + 1)}, command.NewPartition{Leader: 1, Replicas: ids{1}, ISR: ids{1}, Dirs: make([]cluster.DirectoryID, 1)}
		do(command.TopicCreated{ID: id, Name: name, Partitions: 1}, command.PartitionsAdded{Topic: id, Total: 1, Partitions: []command.NewPartition{one}})
		do(command.TopicHeld{Topic: id, Hold: cluster.HoldDeletion})
	}
	return img
}
