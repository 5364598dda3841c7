package recovery

import (
	"context"
	"fmt"
	"math"
	"slices"

	"golang.org/x/sync/errgroup"

	"strandline/internal/cluster"
	"strandline/metadata/access"
	"strandline/metadata/config"
	"strandline/metadata/image"
	"strandline/metadata/request"
	"strandline/tiering/backup"
	"strandline/tiering/history"
	"strandline/tiering/inventory"
	"strandline/tiering/manifest"
)

// pastPartitionsMax bounds the partitions whose manifests `topic restore` searches at a time.
const pastPartitionsMax = 8

// PastTopic is a topic as it was at an earlier time, for a reader without a broker.
type PastTopic struct {
	Name string
	ID   cluster.TopicID
	// Configs are those that an attached topic gets.
	Configs map[string]string
	// Deleted says that the store knows of the topic's deletion.
	Deleted    bool
	Partitions []history.PastPartition
	// Skipped holds, by partition, the offsets that a mirror never copied, by the latest snapshot that knows the topic.
	Skipped map[int32]request.SkippedOffsets
	// SkippedUnknown says that the topic is an archive's, and that no snapshot knows it.
	SkippedUnknown bool
	// ACLs are those of the topic's cluster, by its latest snapshot.
	ACLs []access.ACL
	// Restricted says that this cluster had ACLs or an authorizer.
	Restricted bool
}

// Compacted reports whether the topic was compacted at the chosen time.
func (t *PastTopic) Compacted() bool { return history.SetsCompact(t.Configs) }

// ReadPastTopic chooses the objects of a topic as of a time.
func ReadPastTopic(ctx context.Context, w manifest.Writer, r history.PastRequest) (*PastTopic, error) {
	p, err := scanWithoutCluster(ctx, w, r.Topic, r.AsOfMs)
	if err != nil {
		return nil, err
	}
	p.chooseSourceTopics()
	p.checkPartitionCounts()
	if err := p.obstacleError(); err != nil {
		return nil, err
	}
	i := slices.IndexFunc(p.topics, p.isRequested)
	if i < 0 || p.topics[i].Name == cluster.SchemasTopic {
		return nil, fmt.Errorf("%s cannot be read as of a time", r.Topic)
	}
	found := p.topics[i]
	skipped := found.Skipped // the plan drops those after its view, but later uploads can return too
	p.planAttachedTopic(found)
	saved := p.savedRestriction()
	t := &PastTopic{
		Name:       found.Name,
		ID:         found.ID,
		Configs:    found.Configs,
		Deleted:    p.deletedAtSource[found.ID],
		Partitions: make([]history.PastPartition, found.Partitions),
		ACLs:       saved.acls,
		Restricted: saved.needsAuthorizer(),

		Skipped:        skipped,
		SkippedUnknown: config.HasOwnRetention(found.own) && !found.described,
	}
	if t.Compacted() && !history.SetsCompact(found.own) {
		t.Configs[policyKey] = "delete" // an inherited policy never compacts a tiered topic
	}
	if t.Compacted() {
		r.UntilMs = 0
	}
	if p.isYoungerThan(found, r.AsOfMs) {
		r.UploadedOnly = true // whatever their timestamps, its records were written later
	}
	work, ctx := errgroup.WithContext(ctx)
	work.SetLimit(pastPartitionsMax)
	for n, planned := range p.plan.Topics[0].Partitions {
		work.Go(func() (err error) {
			t.Partitions[n], err = p.readPastPartition(ctx, w, t, planned, r)
			return err
		})
	}
	return t, work.Wait()
}

// scanWithoutCluster reads what an empty cluster would read to attach a topic.
func scanWithoutCluster(ctx context.Context, w manifest.Writer, topic string, asOfMs int64) (*attachPlanner, error) {
	backups, err := backup.Read(ctx, w.Store, w.Layout)
	if err != nil {
		return nil, err
	}
	v := &sourceScan{
		storeScan: &storeScan{
			layout:  w.Layout,
			backups: backups,
			img:     image.Empty(),
			topics:  map[cluster.TopicID]map[int32]*inventory.ScannedPartition{},
		},
		choices: map[cluster.TopicPartition]*plannedChoice{},
	}
	r := Request{Names: []string{topic}, Attach: true, AsOfMs: asOfMs}
	if err := v.chooseViews(ctx, w, r); err != nil {
		return nil, err
	}
	p := &attachPlanner{
		planner:         newPlanner(v.storeScan, r, config.Broker{}, w.Store.Location().String()),
		choices:         v.choices,
		deletedAtSource: map[cluster.TopicID]bool{},
	}
	p.generation = math.MaxUint64 // every backup is another cluster's
	return p, nil
}

func (p *attachPlanner) readPastPartition(
	ctx context.Context, w manifest.Writer, t *PastTopic, planned PlanPartition, r history.PastRequest,
) (history.PastPartition, error) {
	tp := cluster.TopicPartition{Topic: t.ID, Partition: planned.Partition}
	c := p.choice(tp)
	part := history.PastPartition{LogStart: planned.View.SourceStart}
	if c.Present != nil {
		part.UploadedEnd = c.Present.RemoteEnd
		part.Floor = c.Present.Floor
	}
	var viewEnd cluster.Offset
	if c.View != nil {
		view, _, err := p.reloadView(ctx, w, c, t.Name)
		if err != nil {
			return part, err
		}
		part.BeginWith(view)
		viewEnd = view.End
	}
	if viewEnd < part.UploadedEnd || c.objectsFollow {
		if err := part.AddLaterUploads(ctx, w, tp, r, t.Compacted()); err != nil {
			return part, err
		}
	}
	part.NoteShortfall()
	if planned.View.Lost && !part.ReplacesLostView(r) {
		part.Losses = append(part.Losses, lostViewError(c, p.AsOfMs))
	}
	return part, nil
}

func lostViewError(c *plannedChoice, asOfMs int64) error {
	err := fmt.Errorf("the store lacks its state of %s: %w", history.TimeText(asOfMs), c.Lost)
	if c.UsableMs == 0 {
		return err
	}
	return fmt.Errorf("%w; the earliest usable time after it is %s", err, history.TimeText(c.UsableMs))
}
