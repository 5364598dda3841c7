package moves

import (
	"fmt"
	"slices"

	"strandline/internal/cluster"
	"strandline/metadata/image"
	"strandline/metadata/placement"
	"strandline/metadata/request"
)

// ReplicaCount counts a broker's replicas, with those that are being added or removed.
func ReplicaCount(img *image.Image, id cluster.BrokerID) int32 {
	return int32(img.ReplicaCounts(id).Replicas)
}

// PreviewDrain returns the moves that a drain of a broker would start, with those of the other drains. It ignores the
// disks, so the controller may choose other targets.
func PreviewDrain(img *image.Image, id cluster.BrokerID, sizes request.Sizes, limits ReplicaLimits) []placement.Move {
	leaving := append(slices.Clone(img.Movement().Drained), id)
	return placement.Drain(Members(img, leaving), Partitions(img, leaving, sizes), Capacity(img, limits), nil).Moves
}

// CheckDrainCapacity refuses a drain if the other brokers cannot hold the replicas. Partitions that
// cannot move yet need capacity too. It ignores the disks, because a drain waits for room on them.
func CheckDrainCapacity(img *image.Image, id cluster.BrokerID, limits ReplicaLimits) error {
	leaving := append(slices.Clone(img.Movement().Drained), id)
	all := Partitions(img, leaving, nil)
	for n := range all {
		all[n].Pinned = false
	}
	room := Capacity(img, limits)
	stuck := slices.DeleteFunc(placement.Drain(Members(img, leaving), all, room, nil).Stuck,
		func(s placement.StuckReplica) bool { return s.Broker != id })
	if len(stuck) == 0 {
		return nil
	}
	var w waitReasons
	w.addUnplaceableReplicas(img, leaving, stuck, room)
	text := fmt.Sprintf("Broker %d cannot be drained.", id)
	for _, wait := range w.list() {
		text += " " + wait.Message
	}
	return request.Refuse(request.ErrInvalidAssignment, "%s", text)
}
