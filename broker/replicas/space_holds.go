package replicas

import (
	"slices"

	"strandline/internal/cluster"
	"strandline/internal/hold"
	"strandline/metadata/config"
)

var (
	holdCopyDisabled = &hold.Hold{
		Code:   hold.UploadsDisabled,
		Pauses: []hold.Work{hold.Uploads},
		Reason: "a topic has remote.log.copy.disable=true",
		Remedy: "set that config to false to upload its records",
	}
	holdOpenTransaction = &hold.Hold{
		Code:   hold.TransactionOpen,
		Pauses: []hold.Work{hold.Uploads},
		Reason: "a partition has an open transaction in a sealed segment",
		Remedy: "they go on when it ends; see `strandline txn list` and `strandline txn find-hanging`, or for a mirror topic the source's `strandline txn find-hanging -b SOURCE`",
	}
)

// holdsOf lists what pauses a replica's uploads, retention or eviction. diskFull leaves out what does not apply
// to a full disk.
func (re *Retention) holdsOf(r *replica, diskFull bool) []*hold.Hold {
	var all []*hold.Hold
	if re.tierHolds != nil {
		all = re.tierHolds(r.p)
	}
	all = append(all, hold.Of(r.p.CheckWritable()), re.guard.KeepsRecords(r.Meta.Topic))
	settings := r.p.Settings()
	if !uploadsToStore(settings) {
		return hold.Distinct(all...)
	}
	all = append(all, r.p.TierHolds()...)
	if !diskFull {
		all = append(all, re.guard.KeepsLocalSegments(), re.uploads.holdOf(r))
	}
	if settings.TierCopyDisabled {
		all = append(all, holdCopyDisabled)
	} else if r.p.LastStableOffset() < r.p.HighWatermark() && r.p.Status().HeldSegments > 0 {
		all = append(all, holdOpenTransaction)
	}
	return hold.Distinct(all...)
}

// uploadsToStore reports whether a topic has a tier of its own, and not that of another cluster.
func uploadsToStore(t config.Topic) bool { return t.Tiered && t.Attach == config.NotAttached }

// Holds lists what pauses a replica's uploads, retention or eviction. It is empty if the replica is not open.
func (m *Manager) Holds(tp cluster.TopicPartition) []*hold.Hold {
	r, err := m.hosted.open(tp)
	if err != nil {
		return nil
	}
	return m.Retention.holdsOf(r, false)
}

// noteHolds records and returns what keeps a full directory from freeing space.
func (s *Space) noteHolds(d *dir) (all []*hold.Hold) {
	here := s.hosted.openReplicasIn(d)
	all = hold.Distinct(s.retention.raisedLimitsHold(here))
	for _, r := range here {
		all = hold.Distinct(append(all, s.retention.holdsOf(r, true)...)...)
	}
	slices.SortFunc(all, hold.Compare)
	d.room.holds.Store(&all)
	return all
}

// HoldsOnFullDisks lists what keeps the full directories from freeing space. It does not wait for a disk.
func (s *Space) HoldsOnFullDisks() (all []*hold.Hold) {
	for _, d := range s.dirs {
		if noted := d.room.holds.Load(); noted != nil && d.room.full.Load() {
			all = append(all, *noted...)
		}
	}
	return hold.Distinct(all...)
}
