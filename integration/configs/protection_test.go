package configs

import (
	"strings"
	"testing"

	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"
)

func deletionProtection(w way) {
	w.running = start(w.t) // a protected topic would refuse the other rows' defaults
	topic := w.create(1, "deletion.protection=true")
	require.Equal(w.t, kerr.PolicyViolation.Code, w.remove(topic))
	w.mustAlter(ofTopic, topic, "deletion.protection=false")
	require.Zero(w.t, w.remove(topic))
}

func requireViolation(t *testing.T, key string, answer kmsg.CreateTopicsResponseTopic) {
	t.Helper()
	require.Equal(t, kerr.PolicyViolation.Code, answer.ErrorCode)
	require.Contains(t, said(answer.ErrorMessage), key)
}

func policyMaxPartitions(t *testing.T) {
	n := with(t, "topic.policy.max.partitions=2")
	n.create(2)
	requireViolation(t, "topic.policy.max.partitions", n.tryCreate("wide", 3, 1))
	n.mustAlter(ofBroker, "", "topic.policy.max.partitions=3")
	n.create(3)
}

func policyMinReplication(t *testing.T) {
	n := with(t, "topic.policy.min.replication.factor=2")
	requireViolation(t, "topic.policy.min.replication.factor", n.tryCreate("thin", 1, -1))
	n.eventually("automatic creation is refused too", func() bool {
		return autoCreate(n) == kerr.UnknownTopicOrPartition.Code &&
			strings.Contains(n.Log(), "Ask for at least 2 replicas")
	})
}

func policyNamePattern(t *testing.T) {
	refused(t, "regular expression", "topic.policy.name.pattern=team-(")
	n := with(t, "topic.policy.name.pattern=team-[a-z]+")
	requireViolation(t, "topic.policy.name.pattern", n.tryCreate("team-a1", 1, 1))
	require.Zero(t, n.tryCreate("team-a", 1, 1).ErrorCode)
}
