package backup

import (
	"cmp"
	"maps"
	"slices"
	"time"

	"strandline/internal/cluster"
	"strandline/metadata/catalog"
	"strandline/metadata/image"
)

const (
	// deletedBytesMax bounds the estimated memory of one object's Offsets.Deleted. That is some 80,000 offsets.
	deletedBytesMax = 16 << 20
	// entryBytes is about what jsonSize estimates for an offset or a group, without its strings.
	entryBytes = 200
)

// undoableTopics tells which topics' offsets an undo may still need.
type undoableTopics struct {
	img *image.Image
	// deleted holds the topics that can return.
	deleted map[TopicID]bool
}

// findUndoableTopics counts a topic while the catalog has its objects, because a longer window would bring it back.
func findUndoableTopics(
	img *image.Image, tombstones []catalog.DeletedTopic, window time.Duration, now time.Time,
) undoableTopics {
	u := undoableTopics{img: img, deleted: map[TopicID]bool{}}
	if window == 0 {
		return u
	}
	for _, d := range tombstones {
		u.deleted[TopicID(d.Topic)] = true
	}
	for id, d := range img.DeletedTopics() {
		if now.Sub(time.UnixMilli(d.DeletedMs)) < window {
			u.deleted[TopicID(id)] = true
		}
	}
	return u
}

// needsCopy reports whether a topic's offsets must be copied from the last object, since the coordinator drops them.
func (u undoableTopics) needsCopy(id TopicID) bool {
	return u.deleted[id] || (u.isOffline(id) && u.img.RemembersDeletion(cluster.TopicID(id)))
}

// keepsCopy reports whether a copy is still needed. An interrupted undo leaves its topic offline.
func (u undoableTopics) keepsCopy(id TopicID) bool { return u.deleted[id] || u.isOffline(id) }

func (u undoableTopics) isOffline(id TopicID) bool {
	t, exists := u.img.TopicByID(cluster.TopicID(id))
	return exists && t.Hold == cluster.HoldOffline
}

// storedOffsets is what a writer remembers of the newest intact object of a series of group offsets.
type storedOffsets struct {
	restores uint32
	deleted  []DeletedOffsets
	// topics lists those of Offsets.Groups. The offsets stay packed in encoded, since only a deletion needs them.
	topics  []TopicID
	encoded []byte
}

func rememberOffsets(o *Offsets, encoded []byte) *storedOffsets {
	seen := map[TopicID]bool{}
	s := &storedOffsets{restores: o.Restores, deleted: o.Deleted, encoded: encoded}
	for _, g := range o.Groups {
		for _, offset := range g.Offsets {
			if !seen[offset.Topic] {
				seen[offset.Topic] = true
				s.topics = append(s.topics, offset.Topic)
			}
		}
	}
	return s
}

// nextDeleted returns Offsets.Deleted for the object that follows s (B9).
func (s *storedOffsets) nextDeleted(u undoableTopics) ([]DeletedOffsets, error) {
	kept := slices.DeleteFunc(slices.Clone(s.deleted), func(d DeletedOffsets) bool { return !u.keepsCopy(d.Topic) })
	if !slices.ContainsFunc(s.topics, u.needsCopy) {
		return kept, nil
	}
	last, err := Decode[Offsets]("the last group offsets", s.encoded)
	if err != nil {
		return nil, err
	}
	var fresh []DeletedOffsets
	for _, id := range s.topics {
		if !u.needsCopy(id) {
			continue
		}
		// An unfinished undo has restored only some offsets, so the earlier copy still counts for the others.
		var earlier []Group
		if at := slices.IndexFunc(kept, func(d DeletedOffsets) bool { return d.Topic == id }); at >= 0 {
			earlier = kept[at].Groups
			kept = slices.Delete(kept, at, at+1)
		}
		fresh = append(fresh, DeletedOffsets{Topic: id, Groups: offsetsInTopic(id, slices.Concat(earlier, last.Groups))})
	}
	return withinBound(append(fresh, kept...)), nil
}

// offsetsInTopic returns the groups' offsets in one topic, sorted. Of two offsets in one partition, the later counts.
func offsetsInTopic(id TopicID, groups []Group) (sorted []Group) {
	byGroup := map[string]map[int32]Offset{}
	for _, g := range groups {
		for _, o := range g.Offsets {
			if o.Topic != id {
				continue
			}
			if byGroup[g.ID] == nil {
				byGroup[g.ID] = map[int32]Offset{}
			}
			byGroup[g.ID][o.Partition] = o
		}
	}
	byPartition := func(a, b Offset) int { return cmp.Compare(a.Partition, b.Partition) }
	for _, name := range slices.Sorted(maps.Keys(byGroup)) {
		sorted = append(sorted, Group{ID: name, Offsets: slices.SortedFunc(maps.Values(byGroup[name]), byPartition)})
	}
	return sorted
}

// withinBound leaves out each topic that does not fit deletedBytesMax beside those before it.
func withinBound(all []DeletedOffsets) (fitting []DeletedOffsets) {
	left := deletedBytesMax
	for _, d := range all {
		if bytes := d.estimatedBytes(); bytes <= left {
			left -= bytes
			fitting = append(fitting, d)
		}
	}
	return fitting
}

func (d DeletedOffsets) estimatedBytes() (bytes int) {
	for _, g := range d.Groups {
		bytes += entryBytes + len(g.ID)
		for _, o := range g.Offsets {
			bytes += entryBytes + len(o.Metadata)
		}
	}
	return bytes
}
