package sim

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"sync"
	"time"

	"strandline/integration/kit/chaos"
	"strandline/integration/kit/history"
	"strandline/internal/cluster"
	"strandline/metadata/catalog"
	"strandline/metadata/config"
	"strandline/server/serve"
	"strandline/tiering/manifest"
	"strandline/tiering/objstore"
)

var (
	_ chaos.Attachable = (*Cluster)(nil)
	_ chaos.Attachment = (*Cluster)(nil)
)

// Untouchable is a store as an attached cluster gets it. It reports each write and deletion, and refuses it.
type Untouchable struct {
	objstore.Store
	Touched func(request string)
}

// Put implements objstore.Store.
func (u Untouchable) Put(_ context.Context, key string, _ objstore.Body, _ objstore.PutOptions) (objstore.Info, error) {
	u.Touched("a put of " + key)
	return objstore.Info{}, &objstore.Error{Op: objstore.VerbPut, Class: objstore.ErrInvalid}
}

// Delete implements objstore.Store.
func (u Untouchable) Delete(_ context.Context, keys ...string) error {
	u.Touched(fmt.Sprint("a deletion of ", keys))
	return &objstore.Error{Op: objstore.VerbDelete, Class: objstore.ErrInvalid}
}

// Attach changes a node's settings, so that it attaches to its store and follows at the given interval.
func Attach(settings map[string]string, interval time.Duration) {
	settings[config.AttachURLKey] = settings["remote.store.url"]
	settings["remote.attach.interval.ms"] = fmt.Sprint(interval.Milliseconds())
	delete(settings, "remote.store.url")
	delete(settings, "remote.recovery.window.ms")
}

// Attached implements chaos.Attachable. Close closes the attached cluster too.
func (c *Cluster) Attached(plan chaos.Plan, interval time.Duration) chaos.Attachment {
	touched := func(request string) { c.history.Addf(history.StoreTouched, "%s", request) }
	attached := newCluster(plan, c.history, c.log, Untouchable{c.store, touched})
	attached.hostPrefix = "attached-"
	attached.configure = func(_ string, settings map[string]string) { Attach(settings, interval) }
	c.attached = attached
	return attached
}

// witness is the store of a source. It records each manifest, and the content of each object that one lists.
type witness struct {
	objstore.Store
	cluster *Cluster

	mu   sync.Mutex
	seen map[cluster.SegmentID]bool
}

func (w *witness) Put(
	ctx context.Context, key string, body objstore.Body, o objstore.PutOptions,
) (objstore.Info, error) {
	info, err := w.Store.Put(ctx, key, body, o)
	location, _, _ := strings.Cut(key, "/")
	manifests := w.cluster.manifestsAt(location)
	if _, kind, _ := manifests.Layout.ParseKey(key); err == nil && kind == manifest.ManifestObject {
		if why := w.record(manifests, key); why != nil { // a deposed leader's manifest may name what is gone
			w.cluster.history.Addf(history.Note, "the manifest %s cannot be read: %v", key, why)
		}
	}
	return info, err
}

func (w *witness) record(manifests manifest.Writer, key string) error {
	w.mu.Lock()
	defer w.mu.Unlock()
	m, err := manifests.Read(context.Background(), key)
	if err != nil {
		return err
	}
	listed, segments, err := listOfManifest(manifests, m)
	if err != nil {
		return err
	}
	for _, s := range segments {
		if w.seen[s.ID] {
			continue
		}
		records, unread := w.cluster.recordsIn(s.Key, s.Base, s.Object)
		if unread == nil {
			w.seen[s.ID] = true
			w.cluster.history.Add(history.Event{
				Kind:      history.Uploaded,
				Partition: m.TopicName,
				Offset:    int64(s.Base),
				End:       int64(s.End),
				Records:   records,
			})
		}
		err = errors.Join(err, unread)
	}
	w.cluster.history.Add(listed)
	return err
}

func listOfManifest(
	manifests manifest.Writer, m *manifest.Manifest,
) (e history.Event, segments []manifest.Segment, _ error) {
	e = history.Event{
		Kind:      history.Listed,
		Partition: m.TopicName,
		Epoch:     int32(m.LeaderEpoch),
		Asked:     time.UnixMilli(m.CreatedMs),
	}
	e.Offset = int64(max(m.LogStart, m.LiveStart))
	e.End = e.Offset
	for s, err := range manifests.LiveSegments(context.Background(), m) {
		if err != nil {
			return e, nil, err
		}
		segments = append(segments, s)
		e.Objects = append(e.Objects, history.Object{ID: s.ID.String(), Offset: int64(s.Base), End: int64(s.End)})
		e.End = max(e.End, int64(s.End))
	}
	return e, segments, nil
}

func listOfCatalog(node *serve.Node, tp cluster.TopicPartition) (history.Event, error) {
	summary, segments, err := node.Catalog().Snapshot(tp, 0)
	e := history.Event{
		Kind:       history.Adopted,
		Offset:     int64(summary.LogStart),
		End:        int64(summary.RemoteEnd),
		Generation: summary.Generation,
	}
	for _, s := range segments {
		if s.State == catalog.Live {
			e.Objects = append(e.Objects, history.Object{ID: s.ID.String(), Offset: int64(s.Base), End: int64(s.End)})
		}
	}
	return e, err
}

// observeLists records the lists of objects that an attached cluster serves. It finds none in a source.
func (c *Cluster) observeLists(ctx context.Context) {
	generations := map[cluster.TopicID]int64{}
	var index uint64
	for ; ctx.Err() == nil; time.Sleep(observeEvery) {
		for _, m := range c.machines {
			node := m.readyNode()
			if node == nil || node.Image().Index() <= index {
				continue
			}
			img := node.Image()
			index = img.Index()
			for topic := range img.Topics() {
				if !topic.IsAttached() || topic.Hold != cluster.NoHold {
					continue
				}
				e, err := listOfCatalog(node, cluster.TopicPartition{Topic: topic.ID})
				if err == nil && e.Generation > generations[topic.ID] { // after an error, the node is closing
					generations[topic.ID] = e.Generation
					e.Partition, e.Node = topic.Name, m.id
					c.history.Add(e)
				}
			}
		}
	}
}

// CaughtUp implements chaos.Attachment.
func (c *Cluster) CaughtUp(name string) (end int64, _ error) {
	for _, m := range c.machines {
		node := m.readyNode()
		if node == nil {
			return 0, fmt.Errorf("node %d is not ready", m.id)
		}
		topic, ok := node.Image().Topic(name)
		if !ok {
			return 0, fmt.Errorf("node %d lacks the topic", m.id)
		}
		tp := cluster.TopicPartition{Topic: topic.ID}
		ours, err := listOfCatalog(node, tp)
		if err == nil && topic.AttachMode() == config.AttachFollowed {
			err = compareWithNewest(c.manifestsAt(node.Image().AttachedLocation()), tp, ours)
		}
		if err != nil {
			return 0, fmt.Errorf("node %d: %w", m.id, err)
		}
		end = ours.End
	}
	return end, nil
}

func compareWithNewest(manifests manifest.Writer, tp cluster.TopicPartition, ours history.Event) error {
	newest, err := manifests.Latest(context.Background(), tp)
	if newest == nil {
		return errors.Join(errors.New("there is no manifest"), err)
	}
	theirs, _, err := listOfManifest(manifests, newest)
	if err == nil && (ours.Offset < theirs.Offset || !slices.Equal(ours.Objects, theirs.ObjectsFrom(ours.Offset))) {
		return fmt.Errorf("it lists %v from offset %d, and the newest manifest %v from %d",
			ours.Objects, ours.Offset, theirs.Objects, theirs.Offset)
	}
	return err
}
