package attach

import (
	"context"
	"errors"
	"fmt"
	"reflect"
	"slices"

	"strandline/internal/cluster"
	"strandline/metadata/config"
	"strandline/metadata/image"
	"strandline/metadata/request"
	"strandline/tiering/backup"
	"strandline/tiering/recovery"
)

// growth is what the rounds remember of following the source's snapshot.
type growth struct {
	// configsTaken holds the topics whose configs were compared with snapshot.
	snapshot     *backup.Snapshot
	configsTaken map[cluster.TopicID]bool
	failing      bool
}

// followSnapshot takes over the changes that rewrite no manifest: new partitions, configs, an archive's gaps and the
// first schema. Every broker reads the snapshot, and the active one with the lowest id makes the changes.
func (f *Follower) followSnapshot(ctx context.Context) {
	if img := f.cfg.Metadata.Image(); img.AttachedLocation() == "" || img.IsBranch() {
		return
	}
	ctx, cancel := context.WithTimeout(ctx, callTimeout)
	defer cancel()
	s, err := f.readSource(ctx)
	img := f.cfg.Metadata.Image()
	first := slices.IndexFunc(img.Brokers(), (*image.Broker).Active)
	if s.snapshot != nil && first >= 0 && img.Brokers()[first].ID == f.cfg.Self {
		f.addPartitions(ctx, img, s)
		err = errors.Join(err, f.attachSchemas(ctx, img, s))
		err = errors.Join(err, f.updateConfigs(ctx, img, s))
		err = errors.Join(err, f.updateGaps(ctx, img, s))
	} else {
		f.setGrowthErrors(nil)
	}
	if err != nil && !f.growth.failing && f.ctx.Err() == nil {
		f.cfg.Logger.Warn("the source's new partitions, configs or first schema may not arrive", "error", err)
	}
	f.growth.failing = err != nil
}

func (f *Follower) submitFollowed(ctx context.Context, t request.AttachedTopic) error {
	t.Mode = string(config.AttachFollowed)
	_, err := f.cfg.Metadata.Submit(ctx, request.AttachTopics{
		Location: f.cfg.Metadata.Image().AttachedLocation(),
		Topics:   []request.AttachedTopic{t},
	})
	return err
}

// attachSchemas adds the schemas topic, if the source has created it after the attachment. The steps then fill it.
func (f *Follower) attachSchemas(ctx context.Context, img *image.Image, s source) error {
	if t, exists := img.Topic(cluster.SchemasTopic); exists && t.Hold == cluster.NoHold {
		return nil
	}
	saved := f.attachable(s, cluster.SchemasTopic)
	isOther := func(name string) bool { return name != cluster.SchemasTopic }
	if saved == nil || slices.ContainsFunc(img.TopicsWithHold(cluster.HoldOffline), isOther) {
		return nil // an unfinished `tier attach` brings the schemas itself
	}
	id := cluster.TopicID(saved.ID)
	err := f.submitFollowed(ctx, request.AttachedTopic{
		ID:         id,
		Name:       saved.Name,
		Partitions: 1,
		Configs:    recovery.AttachedConfigs(saved.Configs, s.snapshot, saved),
	})
	if err != nil {
		return err
	}
	_, err = f.cfg.Metadata.Submit(ctx, request.EaseHolds{Topics: []cluster.TopicID{id}, To: cluster.NoHold})
	return err
}

// updateConfigs gives the followed topics their source's configs, once for each snapshot. It returns the last error.
func (f *Follower) updateConfigs(ctx context.Context, img *image.Image, s source) (last error) {
	if f.growth.snapshot != s.snapshot {
		f.growth.snapshot = s.snapshot
		f.growth.configsTaken = map[cluster.TopicID]bool{}
	}
	for t := range img.Topics() {
		if !isFollowed(t) || s.topics[t.ID] == nil || f.growth.configsTaken[t.ID] {
			continue
		}
		taken, err := f.updateTopicConfigs(ctx, t, s)
		if err != nil {
			last = fmt.Errorf("%s: %w", t.Name, err)
		}
		f.growth.configsTaken[t.ID] = taken
	}
	return last
}

// updateTopicConfigs reports whether a topic has its source's configs, and otherwise asks for them. The next round
// checks again.
func (f *Follower) updateTopicConfigs(ctx context.Context, t *image.Topic, s source) (taken bool, _ error) {
	saved := s.topics[t.ID]
	configs := recovery.AttachedConfigs(saved.Configs, s.snapshot, saved)
	if hasConfigs(t, configs) {
		return true, nil
	}
	m, err := f.writer().Latest(ctx, cluster.TopicPartition{Topic: t.ID})
	if err != nil {
		return false, err
	}
	if m != nil && !m.Deleted && m.CreatedMs > s.snapshot.CreatedMs { // a later manifest wins, as in the plan
		configs = recovery.AttachedConfigs(m.Configs, s.snapshot, saved)
	}
	if hasConfigs(t, configs) {
		return true, nil
	}
	update := request.AttachedTopic{ID: t.ID, Name: t.Name, Partitions: int32(len(t.Partitions)), Configs: configs}
	return false, f.submitFollowed(ctx, update)
}

// updateGaps gives the followed topics the offsets that a mirror in the source never copied.
func (f *Follower) updateGaps(ctx context.Context, img *image.Image, s source) (err error) {
	for t := range img.Topics() {
		saved := s.topics[t.ID]
		if saved == nil || !isFollowed(t) {
			continue
		}
		changed := map[int32]request.SkippedOffsets{}
		for n := range int32(len(t.Partitions)) {
			// The controller stores what With returns, so only that form compares as equal.
			theirs := saved.Skipped[n].With()
			if !reflect.DeepEqual(theirs, img.SkippedOffsets(cluster.TopicPartition{Topic: t.ID, Partition: n})) {
				changed[n] = theirs
			}
		}
		if len(changed) > 0 {
			update := request.AttachedTopic{ID: t.ID, Name: t.Name, Partitions: int32(len(t.Partitions)), Skipped: changed}
			err = errors.Join(err, f.submitFollowed(ctx, update))
		}
	}
	return err
}

func hasConfigs(t *image.Topic, configs map[string]string) bool {
	for key, value := range configs {
		if t.Configs[key] != value {
			return false
		}
	}
	return true
}

// addPartitions gives the followed topics the partitions that their source has added.
func (f *Follower) addPartitions(ctx context.Context, img *image.Image, s source) {
	refused := map[cluster.TopicID]error{}
	for t := range img.Topics() {
		saved := s.topics[t.ID]
		if saved == nil || !isFollowed(t) || int(saved.Partitions) <= len(t.Partitions) {
			continue
		}
		if why := f.grow(ctx, t, saved.Partitions); why != nil {
			refused[t.ID] = fmt.Errorf("the source has %d partitions, and the new ones cannot be added: %w",
				saved.Partitions, why)
		}
	}
	f.setGrowthErrors(refused)
}

func (f *Follower) grow(ctx context.Context, t *image.Topic, count int32) error {
	err := f.submitFollowed(ctx, request.AttachedTopic{ID: t.ID, Name: t.Name, Partitions: count})
	if err != nil {
		return err
	}
	// The new partitions take the first one's leader epoch, so that their first records cause no election.
	epochs := map[cluster.TopicPartition]cluster.LeaderEpoch{}
	for n := int32(len(t.Partitions)); n < count; n++ {
		epochs[cluster.TopicPartition{Topic: t.ID, Partition: n}] = t.Partitions[0].LeaderEpoch
	}
	_, err = f.cfg.Metadata.Submit(ctx, request.RaiseCounters{LeaderEpochs: epochs})
	return err
}

func (f *Follower) setGrowthErrors(errs map[cluster.TopicID]error) {
	f.mu.Lock()
	defer f.mu.Unlock()
	f.growthErrs = errs
}

// GrowthError returns why a followed topic lacks partitions that its source has, or nil. Only one broker knows.
func (f *Follower) GrowthError(topic cluster.TopicID) error {
	f.mu.Lock()
	defer f.mu.Unlock()
	return f.growthErrs[topic]
}
