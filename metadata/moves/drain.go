package moves

import (
	"fmt"
	"slices"

	"strandline/internal/cluster"
	"strandline/metadata/image"
	"strandline/metadata/placement"
	"strandline/metadata/request"
)

// Hosted counts a broker's replicas, with those that are being added or removed.
func Hosted(img *image.Image, id cluster.BrokerID) int32 { return int32(img.Holding(id).Replicas) }

// CheckRoom refuses a drain if the other brokers cannot hold the replicas. Partitions that
// cannot move yet need capacity too.
func CheckRoom(img *image.Image, id cluster.BrokerID, known Limits) error {
	leaving := append(slices.Clone(img.Movement().Drained), id)
	all := Partitions(img, leaving, nil)
	for n := range all {
		all[n].Pinned = false
	}
	room := Room(img, known)
	stuck := slices.DeleteFunc(placement.Drain(Members(img, leaving), all, room).Stuck, func(s placement.Stuck) bool { return s.Broker != id })
	if len(stuck) == 0 {
		return nil
	}
	var w waits
	w.addStuck(img, leaving, stuck, room)
	text := fmt.Sprintf("Broker %d cannot be drained.", id)
	for _, wait := range w.list() {
		text += " " + wait.Message
	}
	return request.Refuse(request.ErrInvalidAssignment, "%s", text)
}
