package attach

import (
	"context"
	"fmt"
	"slices"

	"strandline/internal/cluster"
	"strandline/metadata/config"
	"strandline/metadata/image"
	"strandline/metadata/request"
	"strandline/tiering/backup"
)

// growth is what the source's latest snapshot says about partition counts. Growth rewrites no manifest, so only that tells.
type growth struct {
	snapshotKey string
	partitions  map[cluster.TopicID]int32
	failing     bool
}

// addPartitions gives the followed topics the partitions that their source has added. The active broker with the lowest id does it.
func (f *Follower) addPartitions(ctx context.Context) {
	img := f.cfg.Metadata.Image()
	first := slices.IndexFunc(img.Brokers(), (*image.Broker).Active)
	if first < 0 || img.Brokers()[first].ID != f.cfg.Self || !slices.ContainsFunc(slices.Collect(img.Topics()), isFollowed) {
		f.setGrowthErrors(nil)
		return
	}
	ctx, cancel := context.WithTimeout(ctx, callTimeout)
	defer cancel()
	err := f.readPartitionCounts(ctx)
	refused := map[cluster.TopicID]error{}
	for t := range img.Topics() {
		if count := f.growth.partitions[t.ID]; isFollowed(t) && int(count) > len(t.Partitions) {
			if why := f.grow(ctx, img, t, count); why != nil {
				refused[t.ID] = fmt.Errorf("the source has %d partitions, and the new ones cannot be added: %w", count, why)
			}
		}
	}
	f.setGrowthErrors(refused)
	if err != nil && !f.growth.failing && f.ctx.Err() == nil {
		f.cfg.Logger.Warn("the source's snapshot cannot be read, so followed topics get no new partitions", "error", err)
	}
	f.growth.failing = err != nil
}

func (f *Follower) readPartitionCounts(ctx context.Context) error {
	snapshot, key, err := backup.ReadSnapshotAfter(ctx, f.cfg.Store, f.writer().Layout, f.growth.snapshotKey)
	f.growth.snapshotKey = key
	if snapshot == nil {
		return err
	}
	f.growth.partitions = map[cluster.TopicID]int32{}
	for _, t := range snapshot.Topics {
		f.growth.partitions[cluster.TopicID(t.ID)] = t.Partitions
	}
	return nil
}

func (f *Follower) grow(ctx context.Context, img *image.Image, t *image.Topic, count int32) error {
	_, err := f.cfg.Metadata.Submit(ctx, request.AttachTopics{
		Location: img.AttachedLocation(), Branch: img.IsBranch(),
		Topics: []request.AttachedTopic{{ID: t.ID, Name: t.Name, Partitions: count, Mode: string(config.AttachFollowed)}},
	})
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
