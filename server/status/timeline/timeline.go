package timeline

import (
	"errors"
	"time"

	"strandline/broker/partition"
	"strandline/internal/cluster"
	"strandline/metadata/catalog"
)

// ErrUnfinished says that a call has used up its Budget.
var ErrUnfinished = errors.New("the catalog and the local segments are still being read")

// Budget is what one request may spend on all its partitions.
type Budget struct {
	Entries int         // of the catalog, to add to outlines
	Late    func() bool // true once the request's time is up
}

// Catalog is the part of watch.Catalog that a Timeline reads.
type Catalog interface {
	Summary(tp cluster.TopicPartition) (catalog.Summary, bool)
	View(tp cluster.TopicPartition, read func(catalog.Summary, catalog.Reader) error) error
}

// Log is the part of partition.Partition that a Timeline reads.
type Log interface {
	FindFirstRecord(from cluster.Offset) (partition.FirstRecord, error)
	ReadDecided(dst []byte, from cluster.Offset, maxBytes int) ([]byte, error)
}

// Source is a partition on its leader, at one moment.
type Source struct {
	Status  partition.Status
	Log     Log
	Catalog Catalog
	Now     time.Time
	// Scan returns the next batches from an offset on, from either tier. It serves reads that only make a date exact,
	// and returns nothing if the request cannot afford them.
	Scan func(from cluster.Offset) []byte
}

// Timeline holds what is remembered of one partition. Its zero value is ready. Use it for one leader epoch only,
// because another one can give offsets to other records.
type Timeline struct {
	outline outline
	tier    tierHistory
	samples []sample // of local segments
	trimmed sample   // of the object in which the log starts
}

// readTier brings the outline up to date, and calls read while it agrees with the catalog.
func (t *Timeline) readTier(src Source, budget *Budget, read func(tierView) error) error {
	return src.Catalog.View(src.Status.Partition, func(sum catalog.Summary, objects catalog.Reader) error {
		view := tierView{outline: &t.outline, sum: sum.Readable(), objects: objects, now: src.Now}
		if err := view.update(budget); err != nil {
			return err
		}
		return read(view)
	})
}
