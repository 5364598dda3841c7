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

// A recovery raises these counters so far above the highest known values, because clients may have seen higher values
// that were never saved.
const (
	LeaderEpochGap = 1000
	ProducerIDGap  = 1_000_000
	SchemaIDGap    = 2000
)

// LastResortWithoutQuorum follows the advice to start the missing voters.
const LastResortWithoutQuorum = "if half of them or more have lost their disks for good, " +
	"the last resort is `strandline cluster force-quorum` on a stopped survivor"
