package replicas

import (
	"strandline/internal/cluster"
	"strandline/internal/hold"
)

// DeletionGuard delays deletions while the topics' configs may be those of restored disks. Its methods must not block.
type DeletionGuard interface {
	// KeepsRecords returns a hold while a topic's total retention and its compaction must wait.
	KeepsRecords(cluster.TopicID) *hold.Hold
	// KeepsLocalSegments returns a hold while the periodic removal of local segments must wait. A full disk does not.
	KeepsLocalSegments() *hold.Hold
}

type noDeletionGuard struct{}

func (noDeletionGuard) KeepsRecords(cluster.TopicID) *hold.Hold { return nil }
func (noDeletionGuard) KeepsLocalSegments() *hold.Hold          { return nil }

func (c Config) deletionGuard() DeletionGuard {
	if c.Deletions == nil {
		return noDeletionGuard{}
	}
	return c.Deletions
}
