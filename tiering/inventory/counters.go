package inventory

import (
	"time"

	"strandline/broker/storage/producerstate"
	"strandline/internal/cluster"
	"strandline/tiering/segmentobject"
)

const (
	// A recovery raises leader epochs and producer ids this far above the highest known values, because
	// clients may have seen higher values that were never saved.
	LeaderEpochGap = cluster.LeaderEpochGap
	ProducerIDGap  = cluster.ProducerIDGap
)

// PlausibleProducerIDLimit is above every producer id that a cluster hands out.
const PlausibleProducerIDLimit = 1_000_000 * ProducerIDGap

// HighestProducerID returns the highest plausible producer id in an object's producer snapshot, or 0.
func HighestProducerID(x *segmentobject.Index) (highest cluster.ProducerID) {
	producers := producerstate.New(producerstate.Config{})
	_ = producers.Load(x.ProducerSnapshot(), time.Time{}) // if the snapshot is missing, ProducerIDGap makes up for it
	for _, e := range producers.Entries() {
		if e.ProducerID < PlausibleProducerIDLimit {
			highest = max(highest, e.ProducerID)
		}
	}
	return highest
}
