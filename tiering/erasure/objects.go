package erasure

import (
	"cmp"
	"fmt"
	"iter"
	"slices"
	"time"

	"strandline/internal/cluster"
	"strandline/metadata/catalog"
	"strandline/metadata/image"
)

// Object is the erasure of records from one live object.
type Object struct {
	Partition cluster.TopicPartition
	Segment   catalog.Segment
	// Records are the named records within the object, by offset. Those below LogStart go too, whether named or not.
	Records  []Record
	LogStart cluster.Offset
	// Always has the object rewritten even if it loses nothing.
	Always bool
	// OnProgress is called whenever bytes have moved, from any goroutine.
	OnProgress func()
}

// From returns the records of one partition from an offset on.
func From(records []Record, offset cluster.Offset) []Record {
	at, _ := slices.BinarySearchFunc(records, offset, func(r Record, o cluster.Offset) int {
		return cmp.Compare(r.Offset, o)
	})
	return records[at:]
}

// objectsOf yields the objects that some work affects, in order. It asks the catalog anew for each, because a rewrite
// takes long. It ends before the first record that is not uploaded.
func (s *Service) objectsOf(tp cluster.TopicPartition, w Work) iter.Seq2[Object, error] {
	return func(yield func(Object, error) bool) {
		for done := cluster.Offset(0); ; {
			sum, _ := s.cfg.Catalog.Summary(tp)
			records := From(w.Records, max(done, sum.LogStart))
			o := Object{Partition: tp, LogStart: sum.LogStart}
			first, found, err := s.cfg.Catalog.FindOffset(tp, sum.LogStart)
			o.Always = found && w.RaiseFloor && sum.Floor <= sum.LogStart
			switch {
			case err != nil:
			// The object with the log start comes first, if it has trimmed records or must raise the floor.
			case found && first.Base >= done && (first.Base < sum.LogStart || o.Always):
				o.Segment = first
			case len(records) == 0 || records[0].Offset >= sum.RemoteEnd:
				return
			default:
				o.Always = false // only the first object must raise the floor
				if o.Segment, found, err = s.cfg.Catalog.FindOffset(tp, records[0].Offset); err == nil && !found {
					err = fmt.Errorf("no object has offset %d", records[0].Offset)
				}
			}
			done = o.Segment.End
			o.Records = records[:len(records)-len(From(records, done))]
			if !yield(o, err) || err != nil {
				return
			}
		}
	}
}

// keepsDeletedTopic reports whether a deleted topic with that name can still return. The catalog lacks one that had
// no uploads, and the image lacks one whose settings were too large.
func (s *Service) keepsDeletedTopic(name string) bool {
	img := s.cfg.Image()
	window := img.RecoveryWindow(s.cfg.StaticWindow) // a deleted topic has the whole window, also the default one
	isRecent := func(deletedMs int64) bool { return time.Since(time.UnixMilli(deletedMs)) < window }
	for _, t := range img.DeletedTopics() {
		if t.Name == name && isRecent(t.DeletedMs) {
			return true
		}
	}
	return slices.ContainsFunc(s.cfg.Catalog.DeletedTopics(), func(t catalog.DeletedTopic) bool {
		return t.Name == name && isRecent(t.DeletedMs)
	})
}

// plan reads only the metadata.
func (s *Service) plan(t *image.Topic, records []Record) (Plan, error) {
	byPartition := map[int32][]Record{}
	for _, r := range records {
		byPartition[r.Partition] = append(byPartition[r.Partition], r)
	}
	plan := Plan{TopicID: t.ID, HasNamesake: s.keepsDeletedTopic(t.Name)}
	for i, p := range t.Partitions {
		tp := cluster.TopicPartition{Topic: t.ID, Partition: int32(i)}
		sum, _ := s.cfg.Catalog.Summary(tp)
		part := PartitionPlan{Leader: p.Leader, LogStart: sum.LogStart, Floor: sum.Floor, RemoteEnd: sum.RemoteEnd}
		for o, err := range s.objectsOf(tp, Work{Records: byPartition[tp.Partition]}) {
			if err != nil {
				return plan, err
			}
			part.Objects = append(part.Objects, ObjectSize{o.Segment.Base, o.Segment.Object.ObjectBytes})
		}
		plan.Partitions = append(plan.Partitions, part)
	}
	return plan, nil
}
