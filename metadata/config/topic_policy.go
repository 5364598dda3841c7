package config

import (
	"regexp"
	"slices"
)

// The broker keys that limit new topics.
const (
	policyMinReplicationKey = "topic.policy.min.replication.factor"
	policyMaxPartitionsKey  = "topic.policy.max.partitions"
	policyNamePatternKey    = "topic.policy.name.pattern"
)

// shownPatternBytesMax bounds the pattern in a refusal, which a response repeats for each topic.
const shownPatternBytesMax = 1000

var topicPolicyKeyNames = []string{policyMinReplicationKey, policyMaxPartitionsKey, policyNamePatternKey}

func topicPolicyKeys() []Key {
	return []Key{
		clusterWide(defineKey(policyMinReplicationKey, Int, "1", atLeast(1),
			"The lowest replication factor of a topic that a client creates. A dynamic value must be set for all brokers.")).
			notInKafka(),
		clusterWide(defineKey(
			policyMaxPartitionsKey,
			Int,
			"2147483647",
			atLeast(1),
			"The most partitions that a client may give a topic, at its creation or later. A dynamic value must be set for all brokers.",
		)).
			notInKafka(),
		clusterWide(defineKey(
			policyNamePatternKey,
			String,
			"",
			regexpRule{},
			"A regular expression (RE2) that must match the whole name of a topic that a client creates. Empty allows every name. "+
				"A dynamic value must be set for all brokers.",
		)).notInKafka(),
	}
}

func isTopicPolicyKey(name string) bool { return slices.Contains(topicPolicyKeyNames, name) }

// regexpRule accepts a regular expression.
type regexpRule struct{}

func (regexpRule) violation(_ string, v any) string {
	if _, err := regexp.Compile(v.(string)); err != nil {
		return "Expected a regular expression in RE2 syntax: " + err.Error()
	}
	return ""
}

// TopicPolicy holds the topic.policy.* settings. Its methods return a *KeyError whose message names the key and the
// remedy.
type TopicPolicy struct {
	minReplication, maxPartitions int64
	names                         *regexp.Regexp // nil allows every name
	namesFrom                     patternTexts
}

// patternTexts are the dynamic and static values of topic.policy.name.pattern.
type patternTexts struct {
	dynamic, static string
	overridden      bool
}

// Under returns the settings that l gives. It reuses p's pattern if that is unchanged, because a long one takes
// milliseconds to compile.
func (p TopicPolicy) Under(l Layers) TopicPolicy {
	l.Broker = nil // one broker's override would hold only while it is the controller
	p.minReplication = l.BrokerInt(policyMinReplicationKey)
	p.maxPartitions = l.BrokerInt(policyMaxPartitionsKey)
	texts := patternTexts{static: l.Static[policyNamePatternKey]}
	texts.dynamic, texts.overridden = l.Cluster[policyNamePatternKey]
	if texts == p.namesFrom {
		return p
	}
	p.names, p.namesFrom = nil, texts
	if pattern, _ := l.brokerValue(policyNamePatternKey).(string); pattern != "" {
		p.names = regexp.MustCompile(pattern) // brokerValue skips a value that regexpRule refuses
		p.names.Longest()                     // so that a match of the whole name wins over a shorter one
	}
	return p
}

// CheckNewTopic refuses a new topic that breaks the policy.
func (p TopicPolicy) CheckNewTopic(name string, partitions int32, replication int) error {
	if p.names != nil && p.names.FindString(name) != name {
		shown := "which is " + p.names.String()
		if len(shown) > shownPatternBytesMax {
			shown = "which is too long to show here"
		}
		return keyErr(policyNamePatternKey, "The name %s does not match %s, %s. Choose a name that it matches as a whole.",
			name, policyNamePatternKey, shown)
	}
	if int64(replication) < p.minReplication {
		return keyErr(policyMinReplicationKey,
			"Topic %s would have a replication factor of %d, but %s is %d. Ask for at least %[4]d replicas.",
			name, replication, policyMinReplicationKey, p.minReplication)
	}
	return p.CheckPartitions(name, partitions)
}

// CheckPartitions refuses a partition count above the maximum.
func (p TopicPolicy) CheckPartitions(name string, partitions int32) error {
	if int64(partitions) > p.maxPartitions {
		return keyErr(policyMaxPartitionsKey,
			"Topic %s would have %d partitions, but %s is %d. Ask for at most %[4]d, or have that limit raised.",
			name, partitions, policyMaxPartitionsKey, p.maxPartitions)
	}
	return nil
}
