package mirrorcoord

import (
	"context"
	"errors"
	"fmt"
	"math"
	"strconv"
	"time"

	"strandline/broker/mirror"
	"strandline/internal/cluster"
	"strandline/metadata/config"
	"strandline/metadata/image"
	"strandline/metadata/request"
)

// currentImage returns an image that holds every change made before the call, unless it also returns an error.
func currentImage(ctx context.Context, m Metadata) (_ *image.Image, err error) {
	ctx, cancel := context.WithTimeout(ctx, stepTimeout)
	defer cancel()
	if m.Image().Clustered() {
		err = controllerError(m.CatchUp(ctx))
	}
	return m.Image(), err
}

func (c *Coordinator) currentImage(ctx context.Context) (*image.Image, error) {
	return currentImage(ctx, c.cfg.Metadata)
}

func (c *Coordinator) submit(ctx context.Context, req request.Request) (request.Result, error) {
	ctx, cancel := context.WithTimeout(ctx, stepTimeout)
	defer cancel()
	result, err := c.cfg.Submit(ctx, req)
	return result, controllerError(err)
}

// controllerError wraps every error but a refusal in ErrUnavailable.
func controllerError(err error) error {
	if err == nil || (errors.As(err, new(*request.Error)) && !errors.Is(err, request.ErrNotController) &&
		!errors.Is(err, request.ErrOutcomeUnknown)) {
		return err
	}
	return fmt.Errorf("%w: the controller has not answered: %w", ErrUnavailable, err)
}

func (c *Coordinator) promoteTopics(ctx context.Context, name string, o mirror.Observation) error {
	req := request.PromoteMirrorTopics{Mirror: name, InheritedLimits: map[cluster.TopicID][]string{}}
	for _, t := range o.Topics {
		req.Topics = append(req.Topics, t.ID)
		req.InheritedLimits[t.ID] = o.Source[t.Name].InheritedLimits
	}
	_, err := c.submit(ctx, req)
	if errors.Is(err, ErrUnavailable) { // a new controller may be elected by now, and the request can be repeated
		_, err = c.submit(ctx, req)
	}
	return err
}

// topicsByMirror returns the mirror topics, sorted by name. It has an entry for each mirror, and for each deleted one
// that has left topics.
func topicsByMirror(img *image.Image) map[string][]mirror.Topic {
	all := map[string][]mirror.Topic{}
	for _, m := range img.Mirrors() {
		all[m.Name] = nil
	}
	for t := range img.Topics() {
		if t.IsMirror() {
			m := mirrorTopic(t)
			m.Skipped = img.SkippedOffsetsOfTopic(t)
			m.DeletedAtSource = img.IsDeletedAtSource(t.ID)
			m.NeverExpires = m.DeletedAtSource && img.Limits().NeverExpires(t.Configs)
			all[t.Mirror()] = append(all[t.Mirror()], m)
		}
	}
	return all
}

const deleteRetentionKey = "delete.retention.ms"

func deleteRetentionOf(configs map[string]string) time.Duration {
	ms, _ := strconv.ParseInt(configs[deleteRetentionKey], 10, 64) // if it is missing, the shortest window applies
	return min(time.Duration(ms), math.MaxInt64/time.Millisecond) * time.Millisecond
}

func mirrorTopic(t *image.Topic) mirror.Topic {
	m := mirror.Topic{
		Name:            t.Name,
		ID:              t.ID,
		SourceID:        t.MirrorSourceID(),
		Stopped:         t.MirrorStopped(),
		SyncedAt:        t.MirrorSyncedAt(),
		Compacted:       config.IsCompacted(t.Configs),
		DeleteRetention: deleteRetentionOf(t.Configs),
		OwnRetention:    t.HasOwnRetention(),
	}
	for _, p := range t.Partitions {
		m.Leaders = append(m.Leaders, p.Leader)
	}
	return m
}

func namesOf(topics []mirror.Topic) (names []string) {
	for _, t := range topics {
		names = append(names, t.Name)
	}
	return names
}

func errNoMirror(name string) error { return fmt.Errorf("there is no mirror %q", name) }
