package erasure

import (
	"fmt"
	"strings"
	"time"

	"strandline/broker/storage/logdir"
	"strandline/broker/storage/segment"
	"strandline/internal/cluster"
	"strandline/metadata/catalog"
	"strandline/metadata/request"
)

// firstMinor is the minor version of the first release that can erase.
const firstMinor = 18

// topicFacts is what decides whether records may be erased from a topic.
type topicFacts struct {
	tiered, compacted, attached, held, protected bool
	nodes                                        []request.Node
}

// obstacleTo returns why a topic refuses an erasure, or "". changes is false for a preview and for the proof.
func (f topicFacts) obstacleTo(changes bool) string {
	switch {
	case f.attached:
		return "it is attached from another cluster's store; erase the records in that cluster"
	case f.compacted:
		return "it is compacted; write a tombstone for the key (docs/erasure.md)"
	case !f.tiered:
		return "it is not tiered; set remote.storage.enable=true first, or trim the topic past the records"
	case f.held:
		return "a recovery holds it; complete that with `strandline tier resume`"
	case f.protected && changes:
		return "it has deletion.protection=true; set that to false for the erasure"
	}
	for _, n := range f.nodes {
		var major, minor int
		_, err := fmt.Sscanf(strings.TrimPrefix(n.Version, "v"), "%d.%d", &major, &minor)
		if err == nil && major == 0 && minor < firstMinor {
			return fmt.Sprintf("node %d runs version %s; upgrade every node to 0.%d first", n.ID, n.Version, firstMinor)
		}
	}
	return ""
}

// fileKind says what becomes of a file with old records. A file of a higher kind is harder to get rid of.
type fileKind int

const (
	harmless fileKind = iota
	awaitsDeletion
	liveSegment
	setAside
)

// partitionOfFolder returns the partition of a folder in a log directory, if the folder belongs to the topic. It may
// be a replica's, or a deleted, stray or future one.
func partitionOfFolder(folder, topic string) (int32, bool) {
	const nameBytesMax = 255 // in a suffixed name of this length, the topic's name may be cut short
	name := folder
	if logdir.IsSuffixedFolderName(folder) {
		name = folder[:strings.LastIndexByte(folder, '.')]
	}
	key, ok := logdir.ParseKey(name)
	shortened := len(folder) == nameBytesMax && strings.HasPrefix(topic, key.Topic)
	return key.Partition, ok && (key.Topic == topic || shortened)
}

// judgeFile returns the kind and the base offset of a file in a partition's folder. Only the records of a segment that
// begins below the given offset count. Indexes and snapshots have no keys or values.
func judgeFile(folder, file string, below cluster.Offset) (fileKind, cluster.Offset) {
	digits, suffix, isLog := strings.Cut(file, segment.LogSuffix)
	base, _, named := segment.ParseName(digits + segment.LogSuffix)
	switch {
	case !isLog || !named || base >= below:
		return harmless, base
	case strings.HasSuffix(folder, logdir.StraySuffix):
		return setAside, base
	case strings.HasSuffix(folder, logdir.DeleteSuffix), strings.HasSuffix(suffix, segment.DeletedSuffix):
		return awaitsDeletion, base
	case suffix == "", suffix == segment.CleanedSuffix, suffix == segment.SwapSuffix:
		return liveSegment, base
	}
	return setAside, base // such as the original of a damaged segment
}

// describeFile says what a file of some kind waits for.
func describeFile(kind fileKind, name string) string {
	switch kind {
	case setAside:
		return fmt.Sprintf("has set aside %s, which no broker deletes; delete it by hand", name)
	case liveSegment:
		return fmt.Sprintf("has the old segment %s, and drops it once the store has all of its records", name)
	}
	return fmt.Sprintf("deletes %s after file.delete.delay.ms", name)
}

// judgeObject says why a segment object with old bytes is still in the store, or "" if the object is harmless. known
// says that the catalog has s. window is the recovery window that covers the partition.
func judgeObject(s catalog.Segment, known bool, below cluster.Offset, window time.Duration) string {
	switch {
	case !known:
		return "the cluster does not know it, so no broker deletes it; see `strandline tier verify`, and delete it by hand"
	case s.State == catalog.Live || s.Base >= below:
		return ""
	case s.State == catalog.Started:
		return "its upload was interrupted and may still arrive, so it is deleted after " +
			time.UnixMilli(s.DeadlineMs).UTC().Format(time.RFC3339)
	case window > 0:
		return fmt.Sprintf(
			"the recovery window keeps it for up to %s; to end that, lower remote.recovery.window.ms",
			window,
		)
	}
	return "it is deleted after remote.object.delete.delay.ms; if it stays, see `strandline tier status`"
}

const (
	journalReason = "the journal keeps it until all of its records are in segments; if it stays, see `strandline tier status`"
	bundleReason  = "a bundle is deleted after bucket.write.retention.ms"
)
