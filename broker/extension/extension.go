// Package extension defines what Strandline adds to Kafka's protocol, for both the broker and its clients. With these
// extensions the strandline commands need only a client listener. Other brokers ignore the tags and refuse the election
// types.
//
// It imports nothing of the broker, so a client compiles none of that. Goroutines: none.
package extension

import (
	"github.com/twmb/franz-go/pkg/kmsg"

	"strandline/internal/cluster"
)

// The tagged fields.
const (
	// Tag holds a status path in a DescribeCluster request, and the status response in the answer. In DeleteTopics, it
	// asks for and names the records that were not uploaded. The election types below use it too.
	//
	// In ListGroups, it names a topic. The broker may then leave out groups that have neither offsets nor assignments
	// there. In the response, it marks the groups that are known to have offsets there.
	//
	// In a partition of a Fetch without a session, it holds the offset at which the reader will stop, in eight big-endian
	// bytes. The broker then reads nothing ahead from the store beyond that offset.
	Tag uint32 = 0x534c
	// ActionBodyTag holds the body of an admin action. Unlike the path, it may hold credentials: only the fields that
	// the audit log lists by name are logged.
	ActionBodyTag = Tag + 1
)

// The election types of ElectLeaders v2.
const (
	// ChosenLeaderElectionType lets the caller pick the leaders. Each topic's Tag holds one LeaderCandidate per partition.
	ChosenLeaderElectionType int8 = 0x53
	// AdminActionElectionType runs an admin action instead of an election. Tag holds the action's path in the request,
	// and its outcome in the response.
	AdminActionElectionType int8 = 0x41
)

// SchemasPath begins the status paths that carry a JSON-encoded request to the schema registry. The response holds the
// registry's answer, or has status 501 if the broker runs no registry.
const SchemasPath = "/schemas?"

// CLIClientID is the client id of the strandline CLI. Metadata responses to it omit fenced brokers, because the CLI
// sends requests to, and places replicas on, every listed broker.
const CLIClientID = "strandline-cli"

// CLISoftwareName is the client software name that the strandline CLI sends in ApiVersions, except when producing or
// consuming. Its connections are told the real partition leaders instead of same-zone replicas, regardless of client
// id.
const CLISoftwareName = "strandline-admin"

// LeaderCandidate is the leader requested in a ChosenLeaderElectionType, with the broker and leader epochs that the
// caller saw when it compared the replicas' logs. It is encoded in big-endian binary form.
type LeaderCandidate struct {
	Leader      cluster.BrokerID
	BrokerEpoch cluster.BrokerEpoch
	LeaderEpoch cluster.LeaderEpoch
}

// TagOf returns the value of Tag, or nil.
func TagOf(tags *kmsg.Tags) []byte { return tagValue(tags, Tag) }

// ActionBodyOf returns the value of ActionBodyTag, or nil.
func ActionBodyOf(tags *kmsg.Tags) []byte { return tagValue(tags, ActionBodyTag) }

func tagValue(tags *kmsg.Tags, wanted uint32) (value []byte) {
	tags.Each(func(tag uint32, v []byte) {
		if tag == wanted {
			value = v
		}
	})
	return value
}
