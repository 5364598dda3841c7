package restore

import (
	"context"
	"errors"
	"fmt"
	"math"
	"slices"
	"time"

	"strandline/admin/client"
	"strandline/admin/output"
	"strandline/broker/mirror"
	"strandline/internal/cluster"
	"strandline/tiering/history"
	"strandline/tiering/recovery"
)

// ErrNothingToRestore means that the chosen time leads to no records, or to none of those that were deleted.
var ErrNothingToRestore = errors.New("there is nothing to restore")

// UntilNow is the UntilMs that takes every upload, whatever the clocks say.
const UntilNow = math.MaxInt64

// Request is what the operator asks for.
type Request struct {
	history.PastRequest
	// Target may be empty for a plan. Replication and Configs apply if it has to be created.
	Target      string
	Replication int16
	Configs     map[string]string
	AcceptLoss  bool
	// AsOfNow says that a copy of the present records is wanted, so the plan need not bring back a deleted one.
	AsOfNow bool
	// WriteTimeout bounds the write of one batch, with its retries.
	WriteTimeout time.Duration
}

// Plan says what returns and what cannot.
type Plan struct {
	Topic      string          `json:"topic"`
	TopicID    string          `json:"topicId"`
	Store      string          `json:"store"`
	AsOfMs     int64           `json:"asOfMs"`
	Target     string          `json:"to,omitempty"`
	Partitions []PlanPartition `json:"partitions"`
	// Bytes is the size of the batches to read.
	Bytes int64 `json:"bytes"`
	// Lost stops a restore, unless the request accepts losses.
	Lost     []string `json:"lost"`
	Warnings []string `json:"warnings"`

	request Request
	topic   *recovery.PastTopic
	content content
	// missesDeletion says that the topic has lost records, and that the plan has only those that it kept.
	missesDeletion bool
}

// PlanPartition gives offsets of the old topic. They include transaction markers, and aborted and compacted records.
type PlanPartition struct {
	Partition int32  `json:"partition"`
	Returns   Ranges `json:"returns"`
	// Deleted is the part of Returns that the old topic no longer has.
	Deleted Ranges `json:"deleted"`
	// Later are deleted offsets that a later --until adds. Missing are the other ones deleted since the chosen time.
	Later   Ranges `json:"later"`
	Missing Ranges `json:"missing"`
	// ByTimestamp is the part of Returns that was uploaded later, and that only its timestamps date before the time.
	ByTimestamp Ranges `json:"byTimestamp"`
	// NotUploaded are offsets that only the brokers have, and that may have been written before the time.
	NotUploaded Ranges `json:"notUploaded"`

	// start is the log start offset at the chosen time.
	start cluster.Offset
}

// mayLack reports whether records of a gap in this partition may belong to the restore.
func (p PlanPartition) mayLack(g mirror.Gap) bool {
	if p.Returns.count() == 0 { // no record tells how far the log reached at the chosen time
		return g.Last >= p.start
	}
	// A gap that follows the last returning offset counts too. The log may end there, or the gap's records may be
	// older than the chosen time.
	return len(p.Returns.within(history.OffsetRange{From: g.First - 1, To: g.Last + 1})) > 0
}

// content sums up the objects of a plan.
type content struct {
	oldestMs, newestMs, largestObjectBytes int64
}

// Plan reads the store's manifests, and changes nothing.
func (s *Source) Plan(ctx context.Context, r Request) (*Plan, error) {
	t, err := recovery.ReadPastTopic(ctx, s.manifests, r.PastRequest)
	if err != nil {
		return nil, &client.ExplainedError{Err: err}
	}
	if t.Compacted() && r.UntilMs != 0 {
		return nil, fmt.Errorf("%s is compacted, so later records would replace the restored values; "+
			"leave out --until", t.Name)
	}
	now, err := s.readPresent(ctx, t.Name, t.ID)
	if err != nil {
		return nil, err
	}
	p := newPlan(r, t, now, s.own)
	p.Store = s.manifests.Store.Location().String()
	return p, nil
}

func newPlan(r Request, t *recovery.PastTopic, now present, ownStore bool) *Plan {
	p := &Plan{
		Topic:    t.Name,
		TopicID:  t.ID.String(),
		AsOfMs:   r.AsOfMs,
		Target:   r.Target,
		Lost:     []string{},
		Warnings: []string{},
		request:  r,
		topic:    t,
		content:  content{oldestMs: math.MaxInt64},
	}
	var deleted, later, missing int64
	var startMoved, rewritten, storeLags bool
	for n, part := range t.Partitions {
		logStart := max(part.LogStart, now.starts[int32(n)])
		if now.deleted {
			logStart = max(logStart, part.UploadedEnd)
		}
		out := p.addPartition(int32(n), part, logStart, now.ends[int32(n)])
		deleted += out.Deleted.count()
		later += out.Later.count()
		missing += out.Missing.count()
		startMoved = startMoved || logStart > 0
		rewritten = rewritten || part.Floor > 0
		storeLags = storeLags || logStart > max(part.LogStart, part.UploadedEnd)
	}
	p.addGaps(p.findGaps(now))
	p.warnOfLastWrites()
	if later > 0 {
		p.warn("--until now adds %s from later uploads", output.Pluralize(later, "deleted offset"))
	}
	if missing > 0 && t.Compacted() {
		p.warn("a later --as-of may have the offsets that cannot return as of this time")
	} else if missing > 0 {
		p.warn("%s cannot return: deleted before the upload, or no longer in the store",
			output.Pluralize(missing, "offset"))
	}
	if storeLags {
		p.warn("the store has not recorded the latest deletion yet; more may return after `strandline tier flush`")
	}
	if t.Deleted || now.deleted {
		p.warn("the topic was deleted; if it had records that were not uploaded, they cannot return; " +
			"`strandline tier recover --topic` brings a topic back with its offsets")
	}
	switch {
	case t.Compacted() && r.UploadedOnly:
		p.warn("the topic is compacted: a key's last good value is missing if it was uploaded after this time")
	case t.Compacted() || deleted > 0 || rewritten || !ownStore:
	case r.AsOfNow:
		p.warn("as of now, this is only a copy of the records that the topic still has")
	case startMoved:
		p.missesDeletion = true
	case p.Bytes > 0:
		p.warn("the topic has lost no record, so this is only a copy")
	}
	return p
}

// findGaps returns the topic's gaps as the cluster tells them, or else as the store has saved them. If the topic may
// have others, it counts that as a loss.
func (p *Plan) findGaps(now present) mirror.Gaps {
	switch {
	case now.gapsErr != nil: // the store may lack the latest
		p.Lost = append(p.Lost, fmt.Sprintf("the broker does not tell whether %s has gaps (%s); try again",
			p.Topic, client.ExplainError(now.gapsErr)))
	case now.gaps != nil:
		return now.gaps
	case p.topic.SkippedUnknown:
		p.Lost = append(p.Lost, fmt.Sprintf("the archive may have had gaps in %s: no backup in the store tells", p.Topic))
	}
	return mirror.GapsOf(p.topic.Skipped)
}

// addGaps counts the archive's gaps that touch the restore as losses. The new topic would look complete.
func (p *Plan) addGaps(gaps mirror.Gaps) {
	for _, g := range gaps {
		if int(g.Partition) < len(p.Partitions) && p.Partitions[g.Partition].mayLack(g) {
			p.Lost = append(p.Lost, fmt.Sprintf("the archive lacks the offsets %s, and the new topic will not record that",
				mirror.Gaps{g}))
		}
	}
}

// warnOfLastWrites says what is uncertain about the records that were not in the store at the chosen time.
func (p *Plan) warnOfLastWrites() {
	var byTimestamp, notUploaded int64
	for _, part := range p.Partitions {
		byTimestamp += part.ByTimestamp.count()
		notUploaded += part.NotUploaded.count()
	}
	if byTimestamp > 0 {
		p.warn("timestamps alone chose %s from later uploads. Replays and Kafka Streams write old timestamps, "+
			"so later writes may be among them; --uploaded-only leaves them out", output.Pluralize(byTimestamp, "offset"))
	}
	if notUploaded > 0 {
		p.warn("the brokers have not uploaded %s yet, which may hold writes from before this time; "+
			"run `strandline tier flush` first", output.Pluralize(notUploaded, "offset"))
	}
}

func (p *Plan) addPartition(n int32, part history.PastPartition, logStart, logEnd cluster.Offset) PlanPartition {
	kept := Ranges{{From: logStart, To: math.MaxInt64}}
	out := PlanPartition{Partition: n, Returns: part.Ranges(), start: part.Start}
	out.Deleted = out.Returns.without(kept)
	out.Later = Ranges(part.Later).without(kept)
	out.Missing = Ranges{{From: part.Start, To: logStart}}.without(out.Returns).without(out.Later)
	out.ByTimestamp = out.Returns.within(part.ByTimestamp)
	out.NotUploaded = Ranges{}
	if !p.request.UploadedOnly && !part.ReachesTime {
		out.NotUploaded = kept.within(history.OffsetRange{From: part.UploadedEnd, To: logEnd})
	}
	p.Partitions = append(p.Partitions, out)
	for _, s := range part.Objects {
		p.Bytes += s.Object.SegmentBytes
		p.content.largestObjectBytes = max(p.content.largestObjectBytes, s.Object.SegmentBytes)
		p.content.newestMs = max(p.content.newestMs, s.Object.MaxTimestamp)
		if s.Object.MinTimestamp >= 0 {
			p.content.oldestMs = min(p.content.oldestMs, s.Object.MinTimestamp)
		}
	}
	for _, loss := range part.Losses {
		p.Lost = append(p.Lost, fmt.Sprintf("partition %d: %v", n, loss))
	}
	if part.CompactedLater {
		p.warn("partition %d was compacted after this time, so some of its later records may be missing", n)
	}
	return out
}

func (p *Plan) warn(format string, args ...any) {
	p.Warnings = append(p.Warnings, fmt.Sprintf(format, args...))
}

// Refusal returns why the plan must not be carried out, or nil.
func (p *Plan) Refusal() error {
	hasLater := slices.ContainsFunc(p.Partitions, func(part PlanPartition) bool { return len(part.Later) > 0 })
	switch {
	case p.Bytes == 0 && hasLater:
		return fmt.Errorf("%w: the deleted records are in later uploads; add --until now", ErrNothingToRestore)
	case p.Bytes == 0:
		return fmt.Errorf("%w: the store has no records of %s as of %s. "+
			"It keeps earlier states only for remote.recovery.window.ms. "+
			"Unless that key is set, it keeps them only from a trim or a lowered retention on, and none of a compacted topic",
			ErrNothingToRestore, p.Topic, TimeText(p.AsOfMs))
	case p.missesDeletion:
		return fmt.Errorf("%w: as of %s, the store has only records that %s still has",
			ErrNothingToRestore, TimeText(p.AsOfMs), p.Topic)
	case len(p.Lost) > 0 && !p.request.AcceptLoss:
		return errors.New("the plan names losses; --accept-loss restores the rest")
	}
	return nil
}
