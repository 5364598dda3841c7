package flush

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"maps"
	"net/url"
	"slices"
	"time"

	"strandline/internal/cluster"
	"strandline/internal/disk"
	"strandline/internal/peer"
	"strandline/metadata/config"
	"strandline/metadata/image"
	"strandline/metadata/watch"
	"strandline/tiering/archive"
	"strandline/tiering/backup"
	"strandline/tiering/location"
)

// Path is the route behind `tier flush`. Its query parameters are run, a unique id, and optionally topic.
const Path = "/tier/flush"

const (
	// blockedFlushItemTimeout is how long a flush waits for an open transaction, an election or a repair.
	blockedFlushItemTimeout = 5 * time.Second
	// flushRunTTL is how long a flush is remembered after its last request.
	flushRunTTL = 5 * time.Minute
)

// Gap names records that a flush did not cover.
type Gap struct {
	Topic string `json:"topic"`
	// Partition is -1 for the whole topic.
	Partition int32  `json:"partition"`
	Reason    string `json:"reason"`
	// Offline says that the partition has no leader.
	Offline bool `json:"offline,omitempty"`
}

type Progress struct {
	Done bool `json:"done"`
	// Partitions counts the partitions that are wholly in the store.
	Partitions int64 `json:"partitions"`
	Bytes      int64 `json:"bytes"`
	TotalBytes int64 `json:"totalBytes"`
	NotCovered []Gap `json:"notCovered"`
	// Left counts the unfinished flush items, and Waiting describes one of them.
	Left    int    `json:"left,omitempty"`
	Waiting string `json:"waiting,omitempty"`
	// AwaitsTakeover is set if it is in any Item. That wait ends by itself.
	AwaitsTakeover bool `json:"awaitsTakeover,omitempty"`
}

type flushRun struct {
	lastRequest time.Time // guarded by Flusher.mu

	// mu is held during a step, which waits for brokers and the store. A client's retry can arrive meanwhile.
	mu      disk.Mutex
	planned bool
	open    []Item
	// uploadsNothing has the topics whose partitions do not count as flushed.
	uploadsNothing map[cluster.TopicID]bool
	// blockedSince records since when each item has been blocked or without a leader.
	blockedSince map[Item]time.Time
	state        Progress
}

// Flush begins or continues the flush that the query names, and returns a Progress. Each request advances
// its flush by one step.
func (f *Flusher) Flush(ctx context.Context, query url.Values) (any, error) {
	run := f.runByID(query.Get("run"))
	run.mu.Lock()
	defer run.mu.Unlock()
	if !run.planned {
		if err := f.prepareFlush(ctx); err != nil {
			return nil, fmt.Errorf("the flush cannot begin: %w", err)
		}
		f.cfg.Ownership.ForgetCheck()
		if _, err := f.cfg.Ownership.Check(ctx); errors.Is(err, location.ErrOwnedByOtherCluster) ||
			errors.Is(err, location.ErrClaimedByDiskCopy) || errors.Is(err, location.ErrUnmounted) {
			return nil, err // only an operator can end these, so waiting does not help
		}
		if err := run.plan(f, query.Get("topic")); err != nil {
			return nil, err
		}
	}
	img := f.cfg.Image()
	if img.Recovering() {
		return nil, backup.ErrRecovering
	}
	run.applyResults(img, f.cfg.OffsetsTopic, f.advanceFlushOnBrokers(ctx, img, run.open), f.cfg.Now())
	state := run.state
	state.NotCovered = slices.Clone(state.NotCovered)
	return state, nil
}

// SaveRecovered backs up the state that a recovery has restored: first all group offsets, then the metadata snapshot
// (backup B6). It is safe to call again.
func (f *Flusher) SaveRecovered(ctx context.Context) error {
	if err := f.prepareFlush(ctx); err != nil {
		return err
	}
	img := f.cfg.Image()
	var offsets []Item
	if t, ok := img.Topic(f.cfg.OffsetsTopic); ok {
		for i := range t.Partitions {
			offsets = append(offsets, Item{Series: backup.Series(i), Recovery: true})
		}
	}
	for _, items := range [][]Item{offsets, {{Series: backup.SnapshotSeries, Recovery: true}}} {
		for _, it := range f.advanceFlushOnBrokers(ctx, img, items) {
			if !it.Done {
				return errors.New(it.Why)
			}
		}
	}
	return nil
}

// prepareFlush brings the metadata up to date, or returns why a flush cannot succeed.
func (f *Flusher) prepareFlush(ctx context.Context) error {
	if err := f.cfg.StoreAhead(); err != nil {
		return err
	}
	return f.cfg.CatchUp(ctx)
}

func (f *Flusher) runByID(id string) *flushRun {
	f.mu.Lock()
	defer f.mu.Unlock()
	now := f.cfg.Now()
	maps.DeleteFunc(f.runs, func(_ string, run *flushRun) bool { return now.Sub(run.lastRequest) > flushRunTTL })
	if f.runs[id] == nil {
		f.runs[id] = &flushRun{blockedSince: map[Item]time.Time{}, state: Progress{NotCovered: []Gap{}}}
	}
	f.runs[id].lastRequest = now
	return f.runs[id]
}

func (run *flushRun) plan(f *Flusher, onlyTopic string) error {
	img := f.cfg.Image()
	if t, ok := img.Topic(onlyTopic); onlyTopic != "" && (!ok || cluster.IsCoordinatorTopic(t.Name)) {
		return fmt.Errorf("there is no topic %q to flush; see `strandline topic list`", onlyTopic)
	}
	run.uploadsNothing = map[cluster.TopicID]bool{}
	for t := range img.Topics() {
		why := archive.UploadsDisabledReason(config.EffectiveTopic(f.configLayers(img, t)))
		switch {
		case t.Name == f.cfg.OffsetsTopic:
			for i := range t.Partitions {
				run.open = append(run.open, Item{Series: backup.Series(i)})
			}
		case cluster.IsCoordinatorTopic(t.Name):
		case onlyTopic != "" && t.Name != onlyTopic && (t.Name != cluster.SchemasTopic || why != ""):
			// a topic's records need their schemas
		case why != "":
			run.state.NotCovered = append(run.state.NotCovered, Gap{Topic: t.Name, Partition: -1, Reason: why})
			run.planManifestChecks(f.cfg.Catalog, t)
		default:
			for i := range t.Partitions {
				tp := cluster.TopicPartition{Topic: t.ID, Partition: int32(i)}
				run.open = append(run.open, Item{Partition: tp, CheckManifest: true})
			}
		}
	}
	run.open, run.planned = append(run.open, Item{Series: backup.SnapshotSeries}), true
	return nil
}

// planManifestChecks covers what a topic has uploaded before its uploads were turned off. The items ask for no records.
func (run *flushRun) planManifestChecks(known watch.Catalog, t *image.Topic) {
	run.uploadsNothing[t.ID] = true
	for i := range t.Partitions {
		tp := cluster.TopicPartition{Topic: t.ID, Partition: int32(i)}
		if sum, _ := known.Summary(tp); t.Tiered && backup.NeedsManifest(sum) {
			run.open = append(run.open, Item{Partition: tp, CheckManifest: true, Sealed: true})
		}
	}
}

// locate returns the item's topic and partition, as a Gap, and the broker that must flush the item. The topic is
// "" for the metadata snapshot and for a deleted topic.
func (it Item) locate(img *image.Image, offsetsTopic string) (Gap, cluster.BrokerID) {
	tp := it.Partition
	if t, ok := img.Topic(offsetsTopic); tp.Topic.IsZero() && it.Series != backup.SnapshotSeries && ok {
		tp = cluster.TopicPartition{Topic: t.ID, Partition: int32(it.Series)}
	}
	if t, p, ok := img.Partition(tp); ok {
		return Gap{Topic: t.Name, Partition: tp.Partition}, p.Leader
	}
	return Gap{}, backup.SnapshotWriter(img)
}

// advanceFlushOnBrokers sends each open item to its broker, in parallel, and returns the updated items.
func (f *Flusher) advanceFlushOnBrokers(ctx context.Context, img *image.Image, open []Item) (after []Item) {
	shares := map[cluster.BrokerID][]Item{}
	for _, it := range open {
		_, broker := it.locate(img, f.cfg.OffsetsTopic)
		shares[broker] = append(shares[broker], it)
	}
	ctx, cancel := context.WithTimeout(ctx, flushStepTimeout+time.Second)
	defer cancel()
	peer.AskAll(maps.All(shares), func(broker cluster.BrokerID, items []Item) {
		if broker == f.self() {
			f.AdvanceFlush(ctx, items)
			return
		}
		why := "it has no leader; see `strandline cluster status`"
		if broker != cluster.NoBroker {
			answer, err := peer.CallBroker[[]Item](ctx, f.cfg.Mesh, broker, methodFlush, items)
			if err == nil {
				copy(items, answer)
				return
			}
			why = fmt.Sprintf("broker %d is down or needs an upgrade: %v", broker, err)
		}
		for i := range items {
			items[i].Held, items[i].Why = broker == cluster.NoBroker, why
		}
	})
	for _, broker := range slices.Sorted(maps.Keys(shares)) {
		after = append(after, shares[broker]...)
	}
	for i := range after { // a leader may not have heard of a bad object yet
		if it, damage := &after[i], f.cfg.Damage(after[i].Partition); it.Done && damage != nil {
			it.Done = false
			it.Held = true
			it.Damaged = true
			it.Why = damage.Error()
		}
	}
	return after
}

// applyResults updates the flush's progress and open items from the items that the brokers returned.
func (run *flushRun) applyResults(img *image.Image, offsetsTopic string, items []Item, now time.Time) {
	s := &run.state
	left := int64(0)
	cause := ""
	run.open, s.Waiting = nil, ""
	for _, it := range items {
		gap, broker := it.locate(img, offsetsTopic)
		id, records := Item{Partition: it.Partition, Series: it.Series}, !it.Partition.Topic.IsZero()
		if !it.Held {
			delete(run.blockedSince, id)
		} else if run.blockedSince[id].IsZero() {
			run.blockedSince[id] = now
		}
		switch {
		case it.Done && records && !run.uploadsNothing[it.Partition.Topic]:
			s.Partitions++
		case it.Done || (records && gap.Topic == ""):
		case it.Held && gap.Topic != "" && now.Sub(run.blockedSince[id]) >= blockedFlushItemTimeout:
			gap.Reason, gap.Offline = it.Why, broker == cluster.NoBroker
			s.NotCovered = append(s.NotCovered, gap)
		default:
			run.open, left = append(run.open, it), left+it.Bytes
			if cause == "" {
				name := fmt.Sprintf("%s-%d", gap.Topic, gap.Partition)
				if gap.Topic == "" {
					name = "the cluster's metadata"
				}
				cause, s.Waiting = it.Why, name+": "+cmp.Or(it.Why, "its upload or manifest is not finished")
			}
		}
	}
	s.TotalBytes = max(s.TotalBytes, left)
	s.Bytes = s.TotalBytes - left
	s.AwaitsTakeover = slices.ContainsFunc(run.open, func(it Item) bool { return it.AwaitsTakeover })
	s.Left = len(run.open)
	s.Done = len(run.open) == 0
}
