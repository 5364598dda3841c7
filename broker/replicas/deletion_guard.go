package replicas

import "strandline/internal/cluster"

// DeletionGuard delays deletions while the topics' configs may be those of restored disks. Its methods must not block.
type DeletionGuard interface {
	// KeepsRecords reports whether a topic's total retention and its compaction must wait.
	KeepsRecords(cluster.TopicID) bool
	// KeepsLocalSegments reports whether the periodic removal of local segments must wait. A full disk does not.
	KeepsLocalSegments() bool
}

type noDeletionGuard struct{}

func (noDeletionGuard) KeepsRecords(cluster.TopicID) bool { return false }
func (noDeletionGuard) KeepsLocalSegments() bool          { return false }

func (c Config) deletionGuard() DeletionGuard {
	if c.Deletions == nil {
		return noDeletionGuard{}
	}
	return c.Deletions
}
