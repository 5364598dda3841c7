package attach

import (
	"context"
	"slices"
	"time"

	"strandline/internal/cluster"
	"strandline/metadata/catalog"
	"strandline/metadata/config"
	"strandline/metadata/request"
	"strandline/tiering/backup"
	"strandline/tiering/location"
)

// source is the source's latest snapshot. It is immutable, and has no topics until a snapshot was read.
type source struct {
	snapshot *backup.Snapshot
	lastKey  string // of the snapshots that were listed
	listedAt time.Time
	topics   map[cluster.TopicID]*backup.Topic
	// tiered holds the topics that can be attached, by name.
	tiered     map[string]*backup.Topic
	uploadsOff map[cluster.TopicID]bool
	// deleted holds the deleted topics that an attachment as of an earlier time may still find, by name.
	deleted map[string][]cluster.TopicID
}

func newSource(snapshot *backup.Snapshot) source {
	s := source{
		snapshot:   snapshot,
		topics:     map[cluster.TopicID]*backup.Topic{},
		tiered:     map[string]*backup.Topic{},
		uploadsOff: map[cluster.TopicID]bool{},
		deleted:    map[string][]cluster.TopicID{},
	}
	for id, t := range snapshot.Deleted {
		if t.Name != "" {
			s.deleted[t.Name] = append(s.deleted[t.Name], cluster.TopicID(id))
		}
	}
	for i := range snapshot.Topics {
		t := &snapshot.Topics[i]
		settings := config.EffectiveTopic(config.Layers{Topic: t.Configs, TieredByDefault: t.TieredByDefault})
		s.topics[cluster.TopicID(t.ID)] = t
		s.uploadsOff[cluster.TopicID(t.ID)] = !settings.Tiered || settings.TierCopyDisabled
		if settings.Tiered {
			s.tiered[t.Name] = t
		}
	}
	return s
}

func (f *Follower) knownSource() source {
	f.mu.Lock()
	defer f.mu.Unlock()
	return f.source
}

// readSource looks for a later snapshot, also before the first attachment. With an error it returns the last one.
func (f *Follower) readSource(ctx context.Context) (source, error) {
	ctx, cancel := context.WithTimeout(ctx, callTimeout)
	defer cancel()
	select {
	case f.readingSource <- struct{}{}:
		defer func() { <-f.readingSource }()
	case <-ctx.Done():
		return f.knownSource(), ctx.Err()
	}
	s := f.knownSource()
	layout := f.writer().Layout
	if layout.Location == "" {
		owner, err := location.ReadSource(ctx, f.cfg.Store, f.cfg.Metadata.Image().ClusterID(), "", callTimeout)
		if err != nil {
			return s, err
		}
		layout.Location = owner.LocationID
	}
	snapshot, key, err := backup.ReadSnapshotAfter(ctx, f.cfg.Store, layout, s.lastKey)
	if err != nil {
		return s, err
	}
	if snapshot != nil {
		s = newSource(snapshot)
	}
	s.lastKey = key
	s.listedAt = f.cfg.Now()
	f.mu.Lock()
	defer f.mu.Unlock()
	f.source = s
	return s, nil
}

// attachable returns the source's tiered topic of a name. It returns nil if there is none, or if it was deleted here.
func (f *Follower) attachable(s source, name string) *backup.Topic {
	t := s.tiered[name]
	if t == nil || !f.mayAttach(cluster.TopicID(t.ID)) {
		return nil
	}
	return t
}

// mayAttach is false for a topic that was deleted in this cluster.
func (f *Follower) mayAttach(id cluster.TopicID) bool {
	isIt := func(d catalog.DeletedTopic) bool { return d.Topic == id }
	return !slices.ContainsFunc(f.cfg.Metadata.Catalog().DeletedTopics(), isIt)
}

// RefuseAutoCreation returns the reason for each topic that must not be created automatically, because a later
// attachment may need its name. A branch attaches nothing later, so it refuses none.
func (f *Follower) RefuseAutoCreation(ctx context.Context, names []string) map[string]error {
	if f.cfg.Metadata.Image().IsBranch() {
		return nil
	}
	s := f.knownSource()
	isFree := func(name string) bool {
		return f.attachable(s, name) == nil && !slices.ContainsFunc(s.deleted[name], f.mayAttach)
	}
	var err error
	// Clients repeat a refused request several times a second, so a recent snapshot is enough to refuse.
	if slices.ContainsFunc(names, isFree) || f.cfg.Now().Sub(s.listedAt) >= f.cfg.Interval {
		s, err = f.readSource(ctx)
	}
	refusals := map[string]error{}
	for _, name := range names {
		switch {
		case f.attachable(s, name) != nil:
			refusals[name] = request.Refuse(request.ErrPolicyViolation, "The attached store has a topic %s. "+
				"Add it with `strandline tier attach`, or take its name with `strandline topic create`.", name)
		case !isFree(name):
			refusals[name] = request.Refuse(request.ErrPolicyViolation, "The source has deleted a topic %s. "+
				"Add it with `strandline tier attach --as-of`, or take its name with `strandline topic create`.", name)
		case err != nil:
			refusals[name] = request.Refuse(request.ErrPolicyViolation, "The attached store cannot be read, "+
				"and may have a topic %s. See `strandline tier status`, or use `strandline topic create`.", name)
		}
	}
	return refusals
}
