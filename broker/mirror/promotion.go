package mirror

import (
	"cmp"
	"fmt"
	"slices"
	"strconv"
	"strings"
	"time"

	"strandline/internal/cluster"
	"strandline/internal/finding"
	"strandline/internal/textfile"
)

// StandstillPeriod is how long the source must stay unchanged before a promotion.
const StandstillPeriod = 5 * time.Second

// Codes of the obstacles that waiting cannot remove.
const (
	CodeTopicStopped finding.Code = "topic-has-stopped"
	CodeNameTaken    finding.Code = "topic-name-is-taken"
)

// CodeChecksTimedOut is the only obstacle of an attempt whose checks did not finish. That attempt promotes nothing.
const CodeChecksTimedOut finding.Code = "checks-have-timed-out"

// CodeGroupOvertaken marks a group that has moved here, but is further at the source. It may catch up, so this is not
// final.
const CodeGroupOvertaken finding.Code = "group-is-further-at-source"

// IsFinal reports whether an obstacle stays until an operator removes it.
func IsFinal(f finding.Finding) bool {
	return slices.Contains([]finding.Code{CodeTopicStopped, CodeNameTaken, CodeGroupsHidden, CodeSourceCompacts}, f.Code)
}

// Observation is one look at both clusters, for the topics that are to be promoted.
type Observation struct {
	Topics []Topic // sorted by name
	States States
	Source map[string]SourceTopic
	Ends   map[Partition]cluster.Offset // the source's high watermarks, read after States
	Groups []GroupCopy
	// Retention is what the promotion makes of each topic's overrides.
	Retention []RetentionChange
}

// Includes reports whether a topic is among those to be promoted.
func (o Observation) Includes(topic string) bool {
	_, found := slices.BinarySearchFunc(o.Topics, topic, func(t Topic, name string) int {
		return cmp.Compare(t.Name, name)
	})
	return found
}

// Obstacles returns the reasons why a promotion would not be exact, at most one for each topic and group.
func (o Observation) Obstacles() (obstacles []finding.Finding) {
	for _, t := range o.Topics {
		if code, why := o.topicObstacle(t); code != "" {
			obstacles = append(obstacles, TopicFinding(code, t.Name, "%s", why))
		}
	}
	for _, g := range o.Groups {
		if s := g.Status(o.Includes); s.Behind > 0 {
			obstacles = append(obstacles, Finding("group-is-behind", "group %s: %d of %d offsets are not copied yet%s",
				textfile.QuoteName(g.Name), s.Behind, s.Partitions, o.whyBehind(g)))
		} else if s.Overtaken > 0 {
			obstacles = append(obstacles, o.overtakenObstacle(g))
		}
	}
	return obstacles
}

// overtakenObstacle names only the overtaken partitions in its remedy. In the others, the offset here is the later one.
func (o Observation) overtakenObstacle(g GroupCopy) finding.Finding {
	var flags strings.Builder
	for _, t := range o.Topics {
		var partitions []string
		for i := range t.Leaders {
			if g.Overtaken[Partition{t.Name, int32(i)}] {
				partitions = append(partitions, strconv.Itoa(i))
			}
		}
		if len(partitions) > 0 {
			fmt.Fprintf(&flags, " --topic %s:%s", t.Name, strings.Join(partitions, ","))
		}
	}
	return Finding(
		CodeGroupOvertaken,
		"group %s has offsets of its own here, but is further at the source, so it would read records again; to continue from the source's offsets, stop its consumers here, and run `strandline group delete-offsets %s%s`; if it should read those records, let it catch up here, or delete the group at the source",
		textfile.QuoteName(g.Name),
		textfile.ShellQuote(g.Name),
		&flags,
	)
}

func (o Observation) whyBehind(g GroupCopy) (why string) {
	for p, offset := range g.Offsets {
		if end, ok := o.Ends[p]; ok && offset.Offset > end {
			return "; one lies beyond the end of the source's log, so reset the group there, or leave it out with `mirror alter --groups`"
		} else if ok && g.Blocked[p] {
			return "; its consumers here started without an offset, so stop them until it is copied, or leave the group out with `mirror alter --groups`"
		} else if ok && offset.Unstable {
			why = "; a transaction at the source is still committing some"
		}
	}
	return why
}

func (o Observation) topicObstacle(t Topic) (code finding.Code, why string) {
	source, listed := o.Source[t.Name]
	switch {
	case t.Stopped != "":
		return CodeTopicStopped, t.Stopped
	case !listed && t.DeletedAtSource:
		return "source-lacks-topic",
			"the source has deleted it; keep it with `mirror failover --topic`, or delete it here"
	case !listed:
		return "source-lacks-topic",
			"the source does not list it; grant Read on it there, or keep it with `mirror failover --topic`; if its records may be lost, delete it here"
	case len(source.Partitions) != len(t.Leaders):
		return "partition-counts-differ", fmt.Sprintf("it has %d partitions here and %d at the source",
			len(t.Leaders), len(source.Partitions))
	case !t.Follows(source):
		return "topic-ids-differ", "the source has another topic of this name now"
	}
	minISR, _ := strconv.Atoi(source.Configs["min.insync.replicas"]) // sources without an ISR lack the key
	blocked := 0
	for i, replicas := range source.Partitions {
		c, w := o.partitionObstacle(Partition{t.Name, int32(i)},
			replicas.InSync < min(minISR, replicas.Replicas))
		if c != "" {
			code = cmp.Or(code, c)
			why = cmp.Or(why, fmt.Sprintf("partition %d %s", i, w))
			blocked = blocked + 1
		}
	}
	if blocked > 1 {
		why += fmt.Sprintf(" (%d partitions are not ready)", blocked)
	}
	return code, why
}

func (o Observation) partitionObstacle(p Partition, belowMinISR bool) (finding.Code, string) {
	s, led := o.States[p]
	switch end, listed := o.Ends[p]; {
	case !led:
		return "partition-waits", "waits: " + noLeader
	case !listed:
		return "source-end-is-unknown", "has no leader at the source that tells its end"
	case s.Reason != "" && (!s.Compared || s.HighWatermark != end):
		return "partition-waits", "waits: " + s.Reason
	case s.HighWatermark < end:
		return "partition-is-behind", fmt.Sprintf("is at offset %d of %d", s.HighWatermark, end)
	case s.LogEnd > end:
		return "partition-is-ahead", fmt.Sprintf("ends at offset %d here, but at %d at the source", s.LogEnd, end)
	case belowMinISR:
		return "source-is-below-min-isr", "has too few in-sync replicas at the source, which can hide acknowledged records"
	case !s.Compared:
		return "partition-is-not-compared", "has not been compared with the source yet"
	case !s.LogStartConfirmed:
		return "log-start-is-behind", "has not stored the source's log start on all replicas yet"
	case len(s.OpenTxns) > 0:
		return "transaction-is-open", fmt.Sprintf(
			"has an open transaction of producer %d at offset %d; let it end, or abort it at the source",
			s.OpenTxns[0].ProducerID, s.OpenTxns[0].First)
	}
	return "", ""
}

// ChangesSince names the topics and groups that have changed at the source since an earlier observation.
func (o Observation) ChangesSince(earlier Observation) (changes []finding.Finding) {
	for _, t := range o.Topics {
		for i := range t.Leaders {
			p := Partition{t.Name, int32(i)}
			now, listed := o.Ends[p]
			if end, ok := earlier.Ends[p]; listed && (!ok || end != now) {
				changes = append(changes, TopicFinding("source-is-still-written", t.Name,
					"it is still being written at the source; stop its producers"))
				break
			}
		}
	}
	before := map[string]map[Partition]GroupOffset{}
	for _, g := range earlier.Groups {
		before[g.Name] = g.Offsets
	}
	for _, g := range o.Groups {
		for p, now := range g.Offsets {
			if then, ok := before[g.Name][p]; o.Includes(p.Topic) && (!ok || then.Offset != now.Offset) {
				changes = append(changes, Finding("group-still-commits",
					"group %s: its offsets still change at the source; stop its consumers", textfile.QuoteName(g.Name)))
				break
			}
		}
	}
	return changes
}

// LateRecords compares the source's ends after a promotion with those that were copied.
func (o Observation) LateRecords(ends map[Partition]cluster.Offset) (late []finding.Finding) {
	for _, t := range o.Topics {
		for i := range t.Leaders {
			p := Partition{t.Name, int32(i)}
			if end, ok := ends[p]; !ok {
				late = append(late, TopicFinding("source-end-is-unknown", t.Name,
					"the source no longer answers for partition %d; check that it still ends at offset %d", i, o.Ends[p]))
			} else if end > o.Ends[p] {
				late = append(late, TopicFinding(
					"records-came-late",
					t.Name,
					"offsets %d to %d of partition %d reached the source during the promotion, and may be missing here; stop their producer, and send them again",
					o.Ends[p],
					end-1,
					i,
				))
			}
		}
	}
	return late
}

// AbortedTransactions names the open transactions, which a failover aborts (M8).
func (o Observation) AbortedTransactions() (notes []finding.Finding) {
	for _, t := range o.Topics {
		for i := range t.Leaders {
			for _, txn := range o.States[Partition{t.Name, int32(i)}].OpenTxns {
				notes = append(notes, TopicFinding("transaction-is-aborted", t.Name,
					"a failover aborts the open transaction of producer %d at offset %d of partition %d",
					txn.ProducerID, txn.First, i))
			}
		}
	}
	return notes
}

// GroupNotes names the groups whose consumers are not simply waiting for the promotion.
func GroupNotes(groups []GroupStatus) (notes []finding.Finding) {
	for _, g := range groups {
		if g.State == GroupMoved {
			notes = append(notes, Finding(
				"group-has-moved",
				"group %s has moved here, and keeps its own offsets; if it only ran here as a test, delete it here to copy the source's",
				textfile.QuoteName(g.Name),
			))
		}
		if g.ActiveAtSource {
			notes = append(notes, Finding("group-is-active-at-source",
				"group %s still has members at the source; restart them against this cluster", textfile.QuoteName(g.Name)))
		}
	}
	return notes
}
