package locallog

import (
	"bytes"
	"path"

	"strandline/broker/storage/leaderepoch"
	"strandline/broker/storage/segment"
	"strandline/internal/cluster"
	"strandline/internal/disk"
)

func (l *Log) epochCheckpointPath() string {
	return path.Join(l.config.Dir, segment.LeaderEpochCheckpointName)
}

// AssignEpoch records in memory that a leader epoch starts at the log end offset. The
// first Flush after the epoch's first append writes the checkpoint file.
func (l *Log) AssignEpoch(e cluster.LeaderEpoch) { l.assignEpochAt(e, l.EndOffset()) }

func (l *Log) assignEpochAt(e cluster.LeaderEpoch, start cluster.Offset) {
	l.mu.Lock()
	defer l.mu.Unlock()
	if l.mu.epochs.Assign(e, start) {
		l.mu.epochsDirty = true
	}
	l.lastEpoch = latestEpochOf(&l.mu.epochs)
}

func latestEpochOf(list *leaderepoch.List) cluster.LeaderEpoch {
	if e, ok := list.Latest(); ok {
		return e.Epoch
	}
	return cluster.NoLeaderEpoch
}

// LatestEpoch returns the log's newest leader epoch.
func (l *Log) LatestEpoch() (leaderepoch.Entry, bool) {
	l.mu.Lock()
	defer l.mu.Unlock()
	return l.mu.epochs.Latest()
}

// EarliestEpoch is the oldest epoch in the list.
func (l *Log) EarliestEpoch() (leaderepoch.Entry, bool) {
	l.mu.Lock()
	defer l.mu.Unlock()
	return l.mu.epochs.Earliest()
}

// EpochEnd answers OffsetForLeaderEpoch, see leaderepoch.List.EndOffset.
func (l *Log) EpochEnd(e cluster.LeaderEpoch) (found cluster.LeaderEpoch, end cluster.Offset, ok bool) {
	l.mu.Lock()
	defer l.mu.Unlock()
	return l.mu.epochs.EndOffset(e, l.EndOffset())
}

// EpochAt is the leader epoch of the record at o.
func (l *Log) EpochAt(o cluster.Offset) (cluster.LeaderEpoch, bool) {
	l.mu.Lock()
	defer l.mu.Unlock()
	return l.mu.epochs.EpochAt(o)
}

// Epochs returns a copy of the log's leader epoch list.
func (l *Log) Epochs() *leaderepoch.List {
	l.mu.Lock()
	defer l.mu.Unlock()
	return l.mu.epochs.Clone()
}

// syncEpochs durably writes the leader epoch checkpoint if it lacks an epoch of the
// batches below end. An epoch without batches is left out, because a leader assigns
// its epoch again when it starts.
func (l *Log) syncEpochs(end cluster.Offset) error {
	l.mu.Lock()
	dirty := l.mu.epochsDirty
	list := l.mu.epochs.Clone()
	file := l.mu.epochsFile
	l.mu.epochsDirty = false
	l.mu.Unlock()
	if !dirty {
		return nil
	}
	later := list.TruncateFromEnd(end)
	text := list.Marshal()
	var err error
	if !bytes.Equal(text, file) && (len(file) > 0 || list.Len() > 0) {
		err = disk.WriteFileAtomic(l.config.FS, l.epochCheckpointPath(), text)
	}
	l.mu.Lock()
	defer l.mu.Unlock()
	l.mu.epochsDirty = l.mu.epochsDirty || later || err != nil
	if err == nil {
		l.mu.epochsFile = text
	}
	return err
}
