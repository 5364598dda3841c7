package cluster

// RecoveryHold says which operations on a topic are suspended by a recovery from the object store.
type RecoveryHold uint8

// Values of RecoveryHold. The numbers are stored, so they must not change.
const (
	NoHold RecoveryHold = 0
	// HoldDeletion suspends retention, compaction and the deletion of objects.
	HoldDeletion RecoveryHold = 1
	// HoldOffline also keeps the partitions without a leader, while they are restored.
	HoldOffline RecoveryHold = 2
)

// ProducerIDGap is how far a recovery raises the next producer id above all known ones.
const ProducerIDGap = 1_000_000
