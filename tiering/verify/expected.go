package verify

import (
	"context"
	"fmt"
	"maps"
	"slices"
	"sync"
	"time"

	"strandline/internal/cluster"
	"strandline/internal/peer"
	"strandline/tiering/backup"
)

const (
	expectedMethod = "verify.expected"
	// expectedTimeout bounds the wait for one answer of a writer.
	expectedTimeout = 5 * time.Second
	// partitionsPerQuestion keeps an answer far below the size limit of a call.
	partitionsPerQuestion = 2000
)

// question asks a broker which manifests and backup objects the store must have.
type question struct {
	Partitions []cluster.TopicPartition `json:"partitions,omitempty"`
	Series     []backup.Series          `json:"series,omitempty"`
}

// answer is a writer's reply to a question.
type answer struct {
	Expected []backup.Expected `json:"expected,omitempty"`
	// Incomplete is set if the broker cannot tell for a series, as while its coordinator loads.
	Incomplete bool `json:"incomplete,omitempty"`
}

// answerAsWriter says what this broker has written.
func (c *Config) answerAsWriter(ctx context.Context, _ peer.Identity, q question) (a answer, _ error) {
	layout, err := c.Ownership.LayoutForReading(ctx)
	if err != nil {
		return a, err
	}
	for _, tp := range q.Partitions {
		if version, written := c.Sweeper.WrittenManifest(tp); written {
			e := backup.Expected{Prefix: layout.ManifestPrefix(tp), Key: layout.ManifestKey(tp, version)}
			a.Expected = append(a.Expected, e)
		}
	}
	for _, id := range q.Series {
		e, err := c.Backup.Expects(ctx, layout, id)
		if err != nil {
			a.Incomplete = true
		} else if e != nil {
			a.Expected = append(a.Expected, *e)
		}
	}
	return a, nil
}

// expectedObjects returns what the store must have (Y6), and the writers that have not told all. Call it before the
// listing, which may lack what is written meanwhile.
func (ve *verification) expectedObjects(ctx context.Context, q question) (expectations, []cluster.BrokerID) {
	want := ve.expectedByAge(q)
	var mu sync.Mutex
	var silent []cluster.BrokerID
	peer.AskAll(maps.All(ve.splitByWriter(q)), func(writer cluster.BrokerID, share question) {
		a := ve.askInPages(ctx, writer, share)
		mu.Lock()
		defer mu.Unlock()
		for _, e := range a.Expected {
			want[e.Prefix] = e.Key
		}
		if a.Incomplete {
			silent = append(silent, writer)
		}
	})
	slices.Sort(silent)
	return want, silent
}

// expectedByAge returns what the metadata alone demands. It covers writers that have just started or are down.
func (ve *verification) expectedByAge(q question) expectations {
	want := expectations{}
	for _, tp := range q.Partitions {
		if ve.needsManifest(tp) && ve.isManifestOverdue(tp) {
			prefix := ve.layout.ManifestPrefix(tp)
			want[prefix] = prefix
		}
	}
	if slices.Contains(q.Series, backup.SnapshotSeries) {
		if e, _ := ve.Backup.ExpectsByAge(ve.layout, backup.SnapshotSeries); e != nil { // only group offsets can fail
			want[e.Prefix] = e.Key
		}
	}
	return want
}

// needsManifest reports whether a recovery needs a manifest of the partition, and a flush would write it.
func (ve *verification) needsManifest(tp cluster.TopicPartition) bool {
	t, exists := ve.Image().TopicByID(tp.Topic)
	sum, _ := ve.Catalog.Summary(tp)
	return exists && t.Tiered && t.Hold != cluster.HoldOffline && backup.NeedsManifest(sum)
}

// isManifestOverdue reports whether the leader has had time to write the partition's first manifest.
func (ve *verification) isManifestOverdue(tp cluster.TopicPartition) bool {
	sum, _ := ve.Catalog.Summary(tp)
	// An import gets its first manifest after its last object, which ends at the floor.
	if last, found, err := ve.Catalog.FindOffset(tp, sum.Floor-1); found || err != nil {
		return found && ve.Backup.IsOverdue(last.ChangedMs)
	}
	for s, err := range ve.Catalog.Live(tp, sum.Floor) {
		// A recovery has restored this segment, and the journal may have been all that the store had of the partition.
		// Its leader then writes the first manifest, which a restart puts off.
		if err == nil && s.StartEpoch > s.LeaderEpoch {
			return ve.Backup.IsOverdueSinceStart(s.ChangedMs)
		}
		return err == nil && ve.Backup.IsOverdue(s.ChangedMs)
	}
	t, exists := ve.Image().TopicByID(tp.Topic)
	return exists && sum.Location != "" && ve.Backup.IsOverdue(t.CreatedMs)
}

func (ve *verification) splitByWriter(q question) map[cluster.BrokerID]question {
	shares := map[cluster.BrokerID]question{}
	for _, tp := range q.Partitions {
		if _, p, exists := ve.Image().Partition(tp); exists && ve.needsManifest(tp) {
			share := shares[p.Leader]
			share.Partitions = append(share.Partitions, tp)
			shares[p.Leader] = share
		}
	}
	for _, id := range q.Series {
		writer := ve.Backup.WriterOf(id)
		share := shares[writer]
		share.Series = append(share.Series, id)
		shares[writer] = share
	}
	return shares
}

func (ve *verification) askInPages(ctx context.Context, writer cluster.BrokerID, q question) (all answer) {
	for len(q.Partitions)+len(q.Series) > 0 {
		n := min(len(q.Partitions), partitionsPerQuestion)
		a, err := ve.ask(ctx, writer, question{Partitions: q.Partitions[:n], Series: q.Series})
		all.Expected = append(all.Expected, a.Expected...)
		all.Incomplete = all.Incomplete || a.Incomplete || err != nil
		if err != nil {
			break
		}
		q = question{Partitions: q.Partitions[n:]}
	}
	return all
}

func (ve *verification) ask(ctx context.Context, writer cluster.BrokerID, q question) (answer, error) {
	ctx, cancel := context.WithTimeout(ctx, expectedTimeout)
	defer cancel()
	if writer == ve.Self {
		return ve.answerAsWriter(ctx, peer.Identity{}, q)
	}
	return peer.CallBroker[answer](ctx, ve.Mesh, writer, expectedMethod, q)
}

// uncheckedTexts describes the losses that a run cannot notice.
func (ve *verification) uncheckedTexts(silent []cluster.BrokerID) (texts []string) {
	for _, writer := range silent {
		if writer == cluster.NoBroker {
			texts = append(texts, "whether the store has the latest manifests and group offsets of partitions "+
				"without a leader; see `strandline cluster status`")
			continue
		}
		texts = append(texts, fmt.Sprintf("whether the store has the latest manifests, metadata and group offsets "+
			"of broker %d, which is down, is starting or needs an upgrade", writer))
	}
	if img := ve.Image(); ve.WholeStore && (img.Recovering() || img.IsPartlyRecovered()) {
		texts = append(texts, "whether the store has what is not recovered yet; see the plan of `strandline tier recover`")
	}
	return texts
}
