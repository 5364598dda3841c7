package mirror

import (
	"fmt"
	"maps"
	"slices"

	"strandline/internal/finding"
	"strandline/internal/textfile"
)

// ShareGroup is a share group of the source.
type ShareGroup struct {
	Name   string
	Topics map[string][]Queue // nil if the source did not tell them
}

// Queue is a share group's state in one partition of the source.
type Queue struct {
	Partition  int32
	Start      int64 // -1: the group has no start offset
	Unfinished int64 // -1: an unknown number of records
	Unread     bool  // the source answered with an error
}

// ShareStarts holds the start offsets of a share group in this cluster, by topic and partition.
type ShareStarts map[string]map[int32]int64

// notes also names a group that has finished, because here it would start wherever share.auto.offset.reset says.
func (g ShareGroup) notes(here Destination) []finding.Finding {
	var left []string
	caution := ""
	if _, answered := here.ShareStarts[g.Name]; !answered {
		caution = "; its start offsets here could not be read, so leave it if you have already moved it"
	}
	for _, topic := range slices.Sorted(maps.Keys(g.Topics)) {
		starts := here.ShareStarts[g.Name][topic]
		if !here.Chosen(topic) || isMoved(g.Topics[topic], starts) {
			continue
		}
		left = append(left, unfinishedText(topic, g.Topics[topic]))
		if len(starts) > 0 {
			caution = "; it has other start offsets here, so leave it if you have moved it and its workers run here"
		}
	}
	where := ""
	if len(left) > 0 {
		where = " (" + textfile.JoinFirst(left, maxNames) + ")"
	} else if len(g.Topics) > 0 {
		return nil
	}
	return []finding.Finding{Finding("share-group-is-not-copied",
		"share group %s is not copied, so its workers would skip its unfinished records here%s, or repeat finished "+
			"ones; stop them, and before they start here, pipe the source's `strandline group describe GROUP -o json` "+
			"into `strandline group reset-offsets GROUP --share --from-file - --execute`%s", textfile.QuoteName(g.Name), where, caution)}
}

// isMoved reports whether a group starts here where it does at the source. A later start proves nothing: workers that
// joined here without a move may have skipped records.
func isMoved(source []Queue, starts map[int32]int64) bool {
	mayDiffer := func(q Queue) bool {
		start, ok := starts[q.Partition]
		sameStart := ok && start == q.Start
		return q.Unread || (q.Start >= 0 && !sameStart)
	}
	return len(starts) > 0 && !slices.ContainsFunc(source, mayDiffer)
}

func unfinishedText(topic string, queues []Queue) string {
	var sum int64
	known := 0
	for _, q := range queues {
		if q.Unfinished >= 0 {
			sum += q.Unfinished
			known++
		}
	}
	switch known {
	case 0:
		return topic
	case len(queues):
		return fmt.Sprintf("%d in %s", sum, topic)
	}
	return fmt.Sprintf("at least %d in %s", sum, topic)
}
