package replicas

import (
	"strandline/internal/cluster"
	"strandline/internal/hold"
)

// DeletionGuard delays deletions while the topics' configs may be those of restored disks. Its methods must not block.
type DeletionGuard interface {
	// KeepsRecords returns a hold while a topic's total retention must wait.
	KeepsRecords(cluster.TopicID) *hold.Hold
	// DelaysLocalCompaction reports whether the compaction of a topic's logs on the disks must wait.
	DelaysLocalCompaction(cluster.TopicID) bool
	// KeepsLocalSegments returns a hold while the periodic removal of local segments must wait. A full disk does not.
	KeepsLocalSegments() *hold.Hold
}

type noDeletionGuard struct{}

func (noDeletionGuard) KeepsRecords(cluster.TopicID) *hold.Hold    { return nil }
func (noDeletionGuard) DelaysLocalCompaction(cluster.TopicID) bool { return false }
func (noDeletionGuard) KeepsLocalSegments() *hold.Hold             { return nil }

func (c Config) deletionGuard() DeletionGuard {
	if c.Deletions == nil {
		return noDeletionGuard{}
	}
	return c.Deletions
}
