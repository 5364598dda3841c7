package image

import (
	"fmt"
	"slices"
	"strconv"
	"strings"

	"strandline/internal/cluster"
	"strandline/metadata/command"
)

const (
	givenUpKeyPrefix = "given-up."
	forcePendingKey  = "pending"
	forcedRestoreKey = "restore"
)

// GivenUpDirectories returns the Raft server ids of the metadata directories that forced quorums have given up, sorted.
// The list only grows, and is empty if the quorum was never forced.
func (i *Image) GivenUpDirectories() (servers []string) {
	for key := range i.configs[forcedQuorumPseudoBroker] {
		if server, ok := strings.CutPrefix(key, givenUpKeyPrefix); ok {
			servers = append(servers, server)
		}
	}
	slices.Sort(servers)
	return servers
}

// IsGivenUp reports whether a forced quorum has given the broker's node up since this registration.
func (i *Image) IsGivenUp(b *Broker) bool {
	prefix := fmt.Sprintf("%s%d-", givenUpKeyPrefix, b.ID)
	for key, value := range i.configs[forcedQuorumPseudoBroker] {
		index, _ := strconv.ParseInt(value, 10, 64) // only ForceRecords writes it
		if strings.HasPrefix(key, prefix) && index > int64(b.Epoch) {
			return true
		}
	}
	return false
}

// ForceAwaitsResume reports whether the quorum was forced, and `tier resume` has not run since.
func (i *Image) ForceAwaitsResume() bool { return i.RestoreAwaitsResume() && i.lastRestoreIsAForce() }

// IsReturningAfterForce reports whether a node was given up, and the cluster has not been resumed since a force. Its
// logs may then be later than the metadata shows.
func (i *Image) IsReturningAfterForce(id cluster.BrokerID) bool {
	if !i.ForceAwaitsResume() {
		return false
	}
	prefix := fmt.Sprintf("%d-", id)
	return slices.ContainsFunc(
		i.GivenUpDirectories(),
		func(server string) bool { return strings.HasPrefix(server, prefix) },
	)
}

// MayHaveLogFromLostMetadata reports whether such a node has, or may return with, its old log of the partition.
// The log may continue any other, in ways that a comparison cannot prove. The last leader's log does not count.
func (i *Image) MayHaveLogFromLostMetadata(p *Partition, lastLeader cluster.BrokerID) bool {
	return slices.ContainsFunc(p.OutOfSync, func(c command.Copy) bool {
		b, ok := i.Broker(c.Broker)
		hasItsDisk := ok && (c.Dir.IsZero() || slices.Contains(b.LogDirs, c.Dir))
		return c.Broker != lastLeader && hasItsDisk && i.IsReturningAfterForce(c.Broker)
	})
}

// AwaitsElectionAfterForce reports whether a partition of t has no leader, and a replica on a node for which
// IsReturningAfterForce holds. A topic that a recovery keeps offline does not count, because it refuses elections.
func (i *Image) AwaitsElectionAfterForce(t *Topic, p *Partition) bool {
	return p.Leader == cluster.NoBroker && t.Hold != cluster.HoldOffline &&
		slices.ContainsFunc(p.Replicas, i.IsReturningAfterForce)
}

// ForceIsPending reports whether the quorum was forced, and no controller has drawn all consequences yet.
func (i *Image) ForceIsPending() bool {
	return i.configs[forcedQuorumPseudoBroker][forcePendingKey] != ""
}

// RestoreCause says for a message what the last restore was.
func (i *Image) RestoreCause() string {
	if i.lastRestoreIsAForce() {
		return "the quorum was forced"
	}
	return "the disks were restored from a backup"
}

func (i *Image) lastRestoreIsAForce() bool {
	number, forced := i.configs[forcedQuorumPseudoBroker][forcedRestoreKey]
	return i.ForceIsPending() || (forced && number == i.configs[restorePseudoBroker][restoreNumberKey])
}

// ForceRecords returns the records that give up Raft servers and set ForceIsPending. index is that of their command.
func ForceRecords(givenUp []string, index uint64) []command.Record {
	changes := []command.ConfigChange{{Key: forcePendingKey, Value: "true"}}
	for _, server := range givenUp {
		changes = append(
			changes,
			command.ConfigChange{Key: givenUpKeyPrefix + server, Value: strconv.FormatUint(index, 10)},
		)
	}
	return pseudoBrokerConfigRecords(forcedQuorumPseudoBroker, changes)
}

// ForceCompletedRecords returns the records that clear ForceIsPending, and note that the last restore is this force.
func (i *Image) ForceCompletedRecords() []command.Record {
	return pseudoBrokerConfigRecords(forcedQuorumPseudoBroker, []command.ConfigChange{
		{Key: forcedRestoreKey, Value: strconv.FormatUint(uint64(i.RestoreNumber()), 10)},
		{Key: forcePendingKey, Delete: true},
	})
}
