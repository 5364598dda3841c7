package image

import (
	"strconv"

	"strandline/internal/cluster"
	"strandline/metadata/command"
	"strandline/metadata/request"
)

const (
	restoreNumberKey     = "number"
	restoreStageKey      = "stage"
	restoreProducerIDKey = "producer-id"
)

// HistoryPoint names a committed metadata command. Claims and snapshots carry one to the object store, so that a
// cluster can tell whether it has lost commands. The zero value means unknown.
type HistoryPoint struct {
	Index uint64 `json:"index"`
	// EpochStart and EpochSum are the index and checksum of the first command of that controller epoch. Restored disks
	// use indexes again, but never that command. If EpochSum is 0, the epoch began at or before EpochStart.
	EpochStart uint64 `json:"epochStart"`
	EpochSum   uint32 `json:"epochSum"`
	// Restores is Image.RestoreNumber at that command.
	Restores uint32 `json:"restores,omitempty"`
}

// RestoreNumber identifies the last restore of disks that the cluster has noticed. It is 0 without one, and only rises.
// A forced quorum counts as a restore.
func (i *Image) RestoreNumber() uint32 {
	number, _ := strconv.ParseUint(i.configs[restorePseudoBroker][restoreNumberKey], 10, 32)
	return uint32(number)
}

// RestoreStage says how far the operator has dealt with that restore. It is 0 without one.
func (i *Image) RestoreStage() request.RestoreStage {
	text, restored := i.configs[restorePseudoBroker][restoreStageKey]
	if !restored {
		return 0 // each append asks, and the error of Atoi would be an allocation
	}
	stage, _ := strconv.Atoi(text)
	return request.RestoreStage(stage)
}

// RestoreAwaitsRecovery reports whether the store may have later state than the cluster's restored disks.
func (i *Image) RestoreAwaitsRecovery() bool { return i.RestoreStage() == request.RestoreNoticed }

// RestoreAwaitsResume reports whether the cluster runs on restored disks, and `tier resume` has not run since.
func (i *Image) RestoreAwaitsResume() bool {
	return i.RestoreAwaitsRecovery() || i.RestoreStage() == request.RestoreRecovered
}

// RestoreRecords returns the records that set RestoreNumber and RestoreStage.
func RestoreRecords(number uint32, stage request.RestoreStage) []command.Record {
	return pseudoBrokerConfigRecords(restorePseudoBroker, []command.ConfigChange{
		{Key: restoreNumberKey, Value: strconv.FormatUint(uint64(number), 10)},
		{Key: restoreStageKey, Value: strconv.Itoa(int(stage))},
	})
}

// FirstProducerIDSinceRestore returns the lowest producer id that the cluster has allocated since its last restore, or
// 0. A lower id may have had epochs that its transaction coordinator has lost.
func (i *Image) FirstProducerIDSinceRestore() cluster.ProducerID {
	text, restored := i.configs[restorePseudoBroker][restoreProducerIDKey]
	if !restored {
		return 0 // the error of ParseInt would be an allocation
	}
	id, _ := strconv.ParseInt(text, 10, 64)
	return cluster.ProducerID(id)
}

// FirstProducerIDRecords returns the records that set FirstProducerIDSinceRestore.
func FirstProducerIDRecords(id cluster.ProducerID) []command.Record {
	return pseudoBrokerConfigRecords(restorePseudoBroker, []command.ConfigChange{
		{Key: restoreProducerIDKey, Value: strconv.FormatInt(int64(id), 10)},
	})
}
