package recovery

import (
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"strandline/internal/cluster"
	"strandline/metadata/access"
	"strandline/metadata/command"
	"strandline/metadata/image"
	"strandline/metadata/request"
	"strandline/tiering/backup"
)

func denial(topic string) access.ACL {
	return access.ACL{
		Resource:   access.Topic,
		Pattern:    access.Prefixed,
		Name:       topic,
		Principal:  "User:eve",
		Host:       "*",
		Operation:  access.Read,
		Permission: access.Deny,
	}
}

func password(user string, m access.Mechanism) access.Row {
	return access.Credential{User: user, Mechanism: m}.Row()
}

func rows(all ...access.Row) command.Record { return command.AccessChanged{Rows: all} }

func reads(id string, topics ...string) backup.Group {
	g := backup.Group{ID: id}
	for _, name := range topics {
		g.Offsets = append(g.Offsets, backup.Offset{Topic: backup.TopicID(idOf(name))})
	}
	return g
}

func lostCluster(t *testing.T) *world {
	old := newWorld(t, "old", 1, nil)
	for _, name := range []string{"gone", "rest", "urgent"} {
		old.create(name, 1, nil)
	}
	old.do(rows(denial("urg").Row(), denial("rest").Row(), password("ann", access.SCRAMSHA256),
		password("bob", access.SCRAMSHA256), password("cy", access.SCRAMSHA256)),
		brokerConfig("num.io.threads", "3"), brokerConfig("num.network.threads", "3"))
	old.groups = []backup.Group{
		reads("deleted", "urgent", "rest"), reads("kept", "urgent", "rest"), reads("other", "gone", "rest"),
	}
	return old
}

func TestAChosenTopicsPlanNamesWhatItLeavesOut(t *testing.T) {
	for _, credentials := range []bool{true, false} {
		old := lostCluster(t)
		old.broker.BackupCredentials = credentials
		p := newWorld(t, "new", 1, nil).plan(Request{Names: []string{"urgent"}}, old)
		require.Equal(t, OmittedSettings{ACLs: []string{denial("urg").String()}, Users: []string{"ann", "bob", "cy"}},
			p.plan.LeftOut)
		require.True(t, p.plan.LeavesUnrecovered)
		require.Empty(t, p.access)
		for _, text := range []string{denial("urg").String(), "ann, bob, cy", "gone, rest"} {
			require.Contains(t, strings.Join(p.plan.Warnings, "\n"), text)
		}
		require.False(t, newWorld(t, "new", 1, nil).plan(Request{Names: []string{"urgent"}, AbandonUnrecovered: true},
			old).plan.LeavesUnrecovered)
	}
}

func TestUnrecoveredStateReturnsWithoutWhatWasDeletedSince(t *testing.T) {
	old, w := lostCluster(t), newWorld(t, "new", 1, nil)
	w.recoverTopic("urgent")
	w.recoverTopic("gone")
	w.do(w.img.ExcludeFromRecovery(image.GroupExclusion("deleted"))...)
	w.do(rows(denial("urg").Row(), password("ann", access.SCRAMSHA512), password("bob", access.SCRAMSHA512)),
		brokerConfig("num.io.threads", "9"))
	w.do(rows(denial("urg").Row().Deletion(), password("bob", access.SCRAMSHA512).Deletion()),
		brokerConfig("num.io.threads", ""),
		command.TopicDeleted{Topic: idOf("gone")})
	check := func(p *planner, more ...access.Row) {
		require.True(t, p.plan.Whole)
		require.ElementsMatch(t, append(more, denial("rest").Row(), password("cy", access.SCRAMSHA256)), p.access)
		require.Equal(t, []request.AlterConfig{
			{Kind: request.BrokerResource, Ops: []request.ConfigOp{{Key: "num.network.threads", Value: "3"}}},
		}, p.configs)
		require.Equal(t, []string{"deleted"}, p.plan.LeftOut.Groups)
		require.Equal(t, 2, p.plan.Groups)
	}
	p := w.plan(Request{}, old)
	require.Equal(t, []string{"rest"}, p.topicNames())
	check(p)

	p = newWorld(t, "third", 1, nil).plan(Request{}, old, w)
	require.Equal(t, []string{"rest", "urgent"}, p.topicNames(), "a second loss keeps the rest")
	check(p, password("ann", access.SCRAMSHA512))

	w.do(w.img.PartlyRecoveredRecords(false)...)
	require.Empty(t, w.img.RecoveryExclusions())
	p = w.plan(Request{}, old)
	require.False(t, p.plan.Whole)
	require.Zero(t, len(p.topics)+len(p.access)+len(p.configs), "the rest returns once")
	require.Equal(t, []string{"urgent"}, newWorld(t, "third", 1, nil).plan(Request{}, old, w).topicNames())
}

func TestUnrecoveredStateDeletesNoRecordsOfTheNewCluster(t *testing.T) {
	old, w := lostCluster(t), newWorld(t, "new", 1, nil)
	old.do(brokerConfig("log.retention.ms", "1000"))
	w.recoverTopic("urgent")
	p := w.plan(Request{}, old)
	require.Equal(t, []string{"log.retention.ms"}, p.plan.LeftOut.BrokerConfigs)
	require.Equal(t, "1000", p.topics[0].Configs["retention.ms"], "the old topics keep it as their own")
}

func TestTwoBrokerConfigsThatDeleteOnlyTogetherAreNotBothRestored(t *testing.T) {
	old := lostCluster(t)
	w := newWorld(t, "new", 1, map[string]string{"log.cleanup.policy": "compact", "log.retention.ms": "-1"})
	old.do(brokerConfig("log.cleanup.policy", "compact,delete"), brokerConfig("log.retention.ms", "1000"))
	w.recoverTopic("urgent")
	require.Equal(t, []string{"log.retention.ms"}, w.plan(Request{}, old).plan.LeftOut.BrokerConfigs)
}

func TestARevokedPrincipalGetsNoUnrecoveredACL(t *testing.T) {
	old, w := lostCluster(t), newWorld(t, "new", 1, nil)
	other := denial("rest")
	other.Principal = "User:other"
	old.do(rows(other.Row()))
	w.recoverTopic("urgent")
	w.do(w.img.ExcludeFromRecovery(image.ACLFilterExclusion(access.Filter{
		AnyName: true,
		AnyHost: true,
		ACL: access.ACL{
			Resource:   access.AnyResource,
			Pattern:    access.AnyPattern,
			Principal:  "User:eve",
			Operation:  access.AnyOperation,
			Permission: access.AnyPermission,
		},
	}))...)
	for _, p := range []*planner{w.plan(Request{}, old), newWorld(t, "third", 1, nil).plan(Request{}, old, w)} {
		require.Equal(t, 1, p.plan.ACLs)
		require.Contains(t, p.access, other.Row())
	}
}

func TestThePlanNamesWhatExistingTopicsInherit(t *testing.T) {
	old, w := lostCluster(t), newWorld(t, "new", 1, nil)
	old.do(brokerConfig("compression.type", "zstd"))
	w.recoverTopic("urgent")
	p := w.plan(Request{}, old)
	require.Equal(t, []InheritingTopic{{
		"urgent", []ConfigDifference{{Key: "compression.type", Was: "producer", Now: "zstd"}},
	}}, p.plan.Inheritors)
	require.Contains(t, strings.Join(p.plan.Warnings, "\n"), "urgent gets the restored default compression.type=zstd")
}

func TestANameInUseDoesNotBlockOtherTopics(t *testing.T) {
	old, w := lostCluster(t), newWorld(t, "new", 1, nil)
	w.recoverTopic("urgent")
	w.createAgain("rest")
	require.NoError(t, w.plan(Request{}, old).refusalError(), "the old topic has no objects")
	v := w.survey(old)
	v.partition(cluster.TopicPartition{Topic: idOf("rest")})
	p := newPlan(v, Request{}, w.broker, "")
	require.Len(t, p.plan.Lost, 1)
	require.Empty(t, p.plan.Obstacles)

	third := newWorld(t, "third", 1, nil)
	v = third.survey(old, w)
	v.backups[0].Snapshot.CreatedMs = 1
	v.partition(cluster.TopicPartition{Topic: idOf("rest")})
	require.Len(t, newPlan(v, Request{}, third.broker, "").plan.Lost, 1, "a second loss keeps the line")
}
