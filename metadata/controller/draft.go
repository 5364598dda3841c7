package controller

import (
	"cmp"
	"slices"

	"strandline/internal/cluster"
	"strandline/metadata/command"
	"strandline/metadata/config"
	"strandline/metadata/image"
)

// partitionDraft is a working copy of a partition's state. A request edits it, applyElectionRules
// completes it, and toChange returns the record. Its slices are shared with the image, so
// they are replaced and never written to.
type partitionDraft struct {
	image.Partition
	old      *image.Partition
	topic    *image.Topic
	number   int32
	settings config.Election
	set      *changeSet

	// uncleanly is set if the new leader may lack committed records.
	uncleanly bool
	// comparing is set if the election waits for a comparison of the logs.
	comparing bool
	// emptied lists the replicas of RegisterBroker.Missing whose disk does not count as replaced.
	emptied []cluster.BrokerID
	// doubted lists the replicas that the stale metadata of a forced quorum may wrongly show as complete.
	doubted []cluster.BrokerID
	// forced raises the partition epoch even if nothing else changes.
	forced bool

	handover draftHandover
}

func (d *partitionDraft) partition() cluster.TopicPartition {
	return cluster.TopicPartition{Topic: d.topic.ID, Partition: d.number}
}

// minISR returns the effective min.insync.replicas of a partition with the given number of replicas.
func minISR(img *image.Image, settings config.Election, replicas int) int32 {
	byDefault := int32(1)
	if img.Clustered() {
		byDefault = config.DefaultMinISR(replicas)
	}
	return min(cmp.Or(settings.MinInsyncReplicas, byDefault), int32(replicas))
}

func (d *partitionDraft) minISR(replicas int) int {
	return int(minISR(d.set.c.img, d.settings, replicas))
}

// isReplicaOffline reports whether b's replica, or its log directory, has failed.
func (d *partitionDraft) isReplicaOffline(b *image.Broker) bool {
	dir := d.Dir(b.ID)
	return dir == cluster.LostDirectory || (!dir.IsZero() && slices.Contains(b.OfflineDirs, dir))
}

// isReplicaAvailable reports whether a replica may be in the ISR.
func (d *partitionDraft) isReplicaAvailable(id cluster.BrokerID) bool {
	b := d.set.brokers[id]
	return b != nil && b.Active() && !d.isReplicaOffline(b)
}

// electable reports whether a replica is available and its broker has sent this controller a heartbeat. The heartbeat
// is required because, after a crash of the whole cluster, the image still shows dead brokers as unfenced. Electing a
// dead broker would overwrite the information about which replica really led last. A handover also rules out the
// replicas that lack records.
func (d *partitionDraft) electable(id cluster.BrokerID) bool {
	return d.isReplicaAvailable(id) && (!d.set.clustered || d.set.c.HasHeartbeat(id)) && !d.isPassedOver(id)
}

// shuttingDown reports whether the replica is online and its broker is in controlled shutdown.
func (d *partitionDraft) shuttingDown(id cluster.BrokerID) bool {
	b := d.set.brokers[id]
	return b != nil && !b.Fenced && b.ShuttingDown && !d.isReplicaOffline(b)
}

// lastInSyncDir returns the directory that a replica had when it was last in the ISR.
func (d *partitionDraft) lastInSyncDir(id cluster.BrokerID) cluster.DirectoryID {
	for _, c := range d.OutOfSync {
		if c.Broker == id {
			return c.Dir
		}
	}
	if dir := d.old.Dir(id); !dir.IsZero() {
		return dir
	}
	return d.Dir(id)
}

// diskReplaced reports whether a replica has lost the log directory that it had when it was last in sync. It is false
// in a single-node cluster, where the broker has no followers to harm and continues with its remaining data.
func (d *partitionDraft) diskReplaced(id cluster.BrokerID) bool {
	b := d.set.brokers[id]
	if b == nil {
		return true
	}
	if !d.set.clustered || d.isReplicaOffline(b) {
		return false
	}
	dir := d.Dir(id)
	return dir != d.lastInSyncDir(id) || (!dir.IsZero() && !slices.Contains(b.LogDirs, dir))
}

// mayHaveLostRecords reports whether a replica may have lost records since it was in sync.
func (d *partitionDraft) mayHaveLostRecords(id cluster.BrokerID) bool {
	b := d.set.brokers[id]
	// An unclean stop may have lost unsynced records. It counts only while the broker is fenced, because the broker is
	// unfenced only after it has left every ISR and ELR (N3).
	return d.diskReplaced(id) || (b.Fenced && b.Unclean) || d.isReplicaOffline(b) || slices.Contains(d.emptied, id) ||
		slices.Contains(d.doubted, id)
}

func (d *partitionDraft) isReplica(id cluster.BrokerID) bool { return slices.Contains(d.Replicas, id) }

func (d *partitionDraft) setDir(id cluster.BrokerID, dir cluster.DirectoryID) {
	dirs := make([]cluster.DirectoryID, len(d.Replicas))
	copy(dirs, d.Dirs)
	dirs[slices.Index(d.Replicas, id)] = dir
	d.Dirs = dirs
}

// outOfSync lists the replicas outside the ISR, those with the most recent logs first.
func (d *partitionDraft) outOfSync() []cluster.BrokerID { return without(d.replicasByRecency(), d.ISR) }

// replicasByRecency lists the replicas, those with the most recent logs first.
func (d *partitionDraft) replicasByRecency() []cluster.BrokerID {
	earlier := make([]cluster.BrokerID, len(d.OutOfSync))
	for n, c := range d.OutOfSync {
		earlier[n] = c.Broker
	}
	all := union([]cluster.BrokerID{d.old.Leader}, d.old.LastKnownELR, d.old.ISR, earlier, d.Replicas)
	return filter(append(without(all, d.emptied), d.emptied...), d.isReplica)
}

// recordOutOfSyncReplicaDirs records the log directory of each replica that has left the ISR. For a replica that is in
// sync on a new disk, it clears the old directory id, because the old disk may come back.
func (d *partitionDraft) recordOutOfSyncReplicaDirs() {
	var copies []command.Copy
	for _, id := range d.outOfSync() {
		copies = append(copies, command.Copy{Broker: id, Dir: d.lastInSyncDir(id)})
	}
	d.OutOfSync = copies
	for _, id := range d.ISR {
		switch dirs := d.set.brokers[id].LogDirs; {
		case slices.Contains(dirs, d.Dir(id)):
		case len(dirs) == 1:
			d.setDir(id, dirs[0])
		default:
			d.setDir(id, cluster.DirectoryID{}) // the directory is unknown until the broker reports it
		}
	}
}

// toChange raises the epochs of a finished draft and returns its record, or false if nothing has changed.
func (d *partitionDraft) toChange() (command.PartitionChange, bool) {
	old := d.old
	sameLayout := d.MinISR == old.MinISR && slices.Equal(d.Replicas, old.Replicas) && slices.Equal(d.Dirs, old.Dirs) &&
		slices.Equal(d.Adding, old.Adding) && slices.Equal(d.Removing, old.Removing) &&
		slices.Equal(d.OutOfSync, old.OutOfSync)
	if !d.forced && sameLayout && d.Leader == old.Leader && slices.Equal(d.ISR, old.ISR) &&
		slices.Equal(d.ELR, old.ELR) && slices.Equal(d.LastKnownELR, old.LastKnownELR) {
		return command.PartitionChange{}, false
	}
	d.PartitionEpoch++
	// Bump the leader epoch also when a replica is removed: it deletes its log, so the leader must forget its progress.
	// With write.path=bucket, bump it on ISR changes too, since they affect the leaders advertised to clients (forward
	// B8).
	if d.Leader != old.Leader || len(without(old.Replicas, d.Replicas)) > 0 ||
		(d.topic.Bucket() && !slices.Equal(d.ISR, old.ISR)) {
		d.LeaderEpoch++
	}
	change := command.PartitionChange{
		Partition:      d.number,
		PartitionEpoch: d.PartitionEpoch,
		Leader:         d.Leader,
		LeaderEpoch:    d.LeaderEpoch,
		ISR:            d.ISR,
		ELR:            d.ELR,
		LastKnownELR:   d.LastKnownELR,
	}
	if !sameLayout {
		change.Layout = &command.Layout{
			Replicas:  d.Replicas,
			Dirs:      d.Dirs,
			Adding:    d.Adding,
			Removing:  d.Removing,
			OutOfSync: d.OutOfSync,
			MinISR:    d.MinISR,
		}
	}
	return change, true
}

// leaderEpochChange returns a change that sets p's leader epoch, increments its partition epoch and alters nothing
// else.
func leaderEpochChange(partitionIndex int32, p *image.Partition, epoch cluster.LeaderEpoch) command.PartitionChange {
	return command.PartitionChange{
		Partition:      partitionIndex,
		PartitionEpoch: p.PartitionEpoch + 1,
		Leader:         p.Leader,
		LeaderEpoch:    epoch,
		ISR:            p.ISR,
		ELR:            p.ELR,
		LastKnownELR:   p.LastKnownELR,
	}
}

func filter(ids []cluster.BrokerID, keep func(cluster.BrokerID) bool) []cluster.BrokerID {
	var out []cluster.BrokerID
	for _, id := range ids {
		if keep(id) {
			out = append(out, id)
		}
	}
	return out
}

func without(ids, drop []cluster.BrokerID) []cluster.BrokerID {
	return filter(ids, func(id cluster.BrokerID) bool { return !slices.Contains(drop, id) })
}

// union concatenates the lists and removes duplicates, keeping the first occurrence of each id.
func union(lists ...[]cluster.BrokerID) []cluster.BrokerID {
	var out []cluster.BrokerID
	for _, id := range slices.Concat(lists...) {
		if !slices.Contains(out, id) {
			out = append(out, id)
		}
	}
	return out
}
