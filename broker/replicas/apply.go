package replicas

import (
	"errors"
	"fmt"
	"log/slog"
	"runtime"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"strandline/broker/storage/logdir"
	"strandline/internal/cluster"
	"strandline/internal/disk"
	"strandline/metadata/config"
	"strandline/metadata/image"
)

// failedReplicaRetryInterval is how long the applier waits before it retries a failed replica.
const failedReplicaRetryInterval = time.Second

// folderConflictWarnAfter is how long a deleted topic's folder may block a new topic of the same name
// before a warning is logged.
const folderConflictWarnAfter = 10 * time.Second

func (m *Manager) runApplier() {
	timer := time.NewTimer(failedReplicaRetryInterval)
	defer timer.Stop()
	for {
		select {
		case <-m.ctx.Done():
			return
		case <-m.inbox.kick:
		case <-timer.C:
			timer.Reset(failedReplicaRetryInterval)
			m.applying.Lock()
			todo := len(m.retry) > 0 || len(m.reopenAfter) > 0
			m.applying.Unlock()
			if !todo {
				continue
			}
		}
		m.apply(m.inbox.take())
	}
}

// apply opens, updates and removes hosted replicas to match the metadata image.
func (m *Manager) apply(w changeBatch) {
	m.applying.Lock()
	defer m.applying.Unlock()
	for _, f := range w.offline {
		m.handleReplicaFailure(f)
	}
	img := m.newestImage(w.img)
	leads := m.mayLead(img)
	w.all = w.all || leads != m.leading
	m.leading, m.last = leads, img
	w.all = m.resolveUnknownFolders(img) || w.all
	if m.unknownResolved {
		m.Moves.resume()
	}
	for _, tp := range m.reopenFailedReplicas() {
		m.retry[tp] = struct{}{}
	}
	todo := m.planChanges(img, w)
	m.removeReplicas(img, todo.remove)
	m.hostReplicas(img, todo.host)
	for _, tp := range w.reconfigured.Sorted() {
		m.hosted.changes.Touch(tp) // writes may have been withheld or allowed again
	}
	if len(todo.remove)+len(todo.host) > 0 {
		m.Compaction.stale.Store(true)
	}
	for tp := range w.remote {
		if r := m.hosted.lookup(tp); r != nil && r.p != nil {
			r.p.RemoteAdvanced()
		}
	}
	applied := m.applied.Load()
	if w.img != nil {
		applied = max(applied, w.img.Index())
	}
	if w.all {
		applied = max(applied, img.Index())
	}
	m.applied.Store(applied)
	if leads {
		m.startCompaction.Do(func() { m.workers.Go(func() { m.Compaction.run(m.ctx) }) })
	}
	m.wakeLeadershipWaiters()
}

// newestImage returns the newest available image. An older one could lack the topic of
// a replica that is already hosted.
func (m *Manager) newestImage(img *image.Image) *image.Image {
	for _, other := range []*image.Image{m.cfg.Watch.Image(), m.last} {
		if img == nil || (other != nil && other.Index() > img.Index()) {
			img = other
		}
	}
	return img
}

// mayLead reports whether the image shows this incarnation of the broker registered and unfenced (M1).
func (m *Manager) mayLead(img *image.Image) bool {
	b, ok := img.Broker(m.self)
	return ok && m.epoch.Load() >= 0 && int64(b.Epoch) == m.epoch.Load() && !b.Fenced
}

// replicaChanges lists the replica changes that an image requires.
type replicaChanges struct {
	remove []*replica
	host   []assignedReplica
}

// assignedReplica is a replica that the metadata image assigns to this broker.
type assignedReplica struct {
	tp       cluster.TopicPartition
	topic    *image.Topic
	settings *config.Topic
	p        *image.Partition
	dir      *dir // where to create the replica, if it is not hosted yet
}

func (m *Manager) planChanges(img *image.Image, w changeBatch) replicaChanges {
	var t replicaChanges
	settings := map[*image.Topic]*config.Topic{}
	want := func(topic *image.Topic, n int32) {
		if p := topic.Partitions[n]; slices.Contains(p.Replicas, m.self) {
			if settings[topic] == nil {
				settings[topic] = new(m.settings.topic(img, topic))
			}
			t.host = append(t.host, assignedReplica{
				tp:       cluster.TopicPartition{Topic: topic.ID, Partition: n},
				topic:    topic,
				settings: settings[topic],
				p:        p,
			})
		}
	}
	if w.all {
		for topic := range img.Topics() {
			for n := range topic.Partitions {
				want(topic, int32(n))
			}
		}
	} else {
		for tp := range m.retry {
			w.changed.Add(tp)
		}
		for _, tp := range w.changed.Sorted() { // a topic's new replicas go to the log directories in turn
			if topic, _, ok := img.Partition(tp); ok {
				want(topic, tp.Partition)
			}
		}
	}
	for _, r := range w.affectedReplicas(&m.hosted) {
		// An image from before the folder was made cannot know the replica, so it is no reason to remove it.
		if _, p, ok := img.Partition(r.TopicPartition()); (!ok || !slices.Contains(p.Replicas, m.self)) &&
			img.Index() >= r.Meta.Index {
			t.remove = append(t.remove, r)
		}
	}
	return t
}

// hostReplicas opens or creates the given replicas and applies their roles, in parallel.
func (m *Manager) hostReplicas(img *image.Image, all []assignedReplica) {
	clear(m.retry)
	undecided := m.awaitingRegistration()
	all = slices.DeleteFunc(all, func(w assignedReplica) bool { return undecided[w.tp] })
	for i := range all {
		if m.hosted.lookup(all[i].tp) == nil {
			if f, found := m.findDamagedFolder(logdir.Key{Topic: all[i].topic.Name, Partition: all[i].tp.Partition}); found {
				f.Meta = logdir.PartitionMeta{Topic: all[i].tp.Topic}
				f.dir.replicas.Add(1)
				m.registerOfflineReplica(f)
				continue
			}
			all[i].dir = m.chooseDir(all[i].p)
		}
	}
	var failed sync.Map
	parallel(len(all), concurrentLogOpensMax, func(i int) {
		if err := m.hostReplica(img, all[i]); err != nil && m.ctx.Err() == nil {
			failed.Store(i, err)
		}
	})
	occupied := map[cluster.TopicPartition]time.Time{}
	failed.Range(func(i, err any) bool {
		w := all[i.(int)]
		m.retry[w.tp] = struct{}{}
		level := slog.LevelWarn
		if isDiskFullError(err.(error)) { // the full directory is reported once
			level = slog.LevelDebug
		}
		// a deleted topic's folder has the name, and will soon be removed
		if errors.Is(err.(error), logdir.ErrFolderOccupied) {
			occupied[w.tp] = m.cfg.Now()
			if since, found := m.folderConflictSince[w.tp]; found {
				occupied[w.tp] = since
			}
			if m.cfg.Now().Sub(occupied[w.tp]) < folderConflictWarnAfter {
				level = slog.LevelDebug
			}
		}
		m.cfg.Logger.Log(m.ctx, level, "replica cannot take its role yet",
			"topic", w.topic.Name, "partition", w.tp.Partition, "err", err)
		return true
	})
	m.folderConflictSince = occupied
}

// parallel calls fn with each index below n, at most concurrency calls at a time, and waits for all.
func parallel(n, concurrency int, fn func(int)) {
	if n <= 1 {
		for i := range n {
			fn(i)
		}
		return
	}
	var wg sync.WaitGroup
	var taken atomic.Int64
	for range min(n, max(1, concurrency)) {
		wg.Go(func() {
			for i := taken.Add(1) - 1; i < int64(n); i = taken.Add(1) - 1 {
				fn(int(i))
				runtime.Gosched() // a full time slice for each worker would delay Raft's heartbeats
			}
		})
	}
	wg.Wait()
}

// hostReplica opens or creates one replica and applies its settings and role from the metadata image. Its errors are
// retriable.
func (m *Manager) hostReplica(img *image.Image, w assignedReplica) error {
	r := m.hosted.lookup(w.tp)
	if r == nil {
		if w.dir == nil {
			return fmt.Errorf("%w: every log directory has failed", ErrOffline)
		}
		if w.dir.Unlisted != nil {
			w.dir.logUnlisted.Do(func() { m.cfg.Logger.Error("replicas stay offline", "err", w.dir.Unlisted) })
			m.hosted.put(&replica{
				folder: w.dir.folder(logdir.Key{Topic: w.topic.Name, Partition: w.tp.Partition},
					logdir.PartitionMeta{Topic: w.tp.Topic}),
				err:        w.dir.offlineErr(),
				home:       &atomic.Pointer[dir]{},
				logStartMu: &disk.RWMutex{},
			})
			return nil
		}
		f := w.dir.folder(logdir.Key{Topic: w.topic.Name, Partition: w.tp.Partition},
			logdir.PartitionMeta{Topic: w.tp.Topic, Index: img.Index()})
		err := w.dir.PersistCheckpointRemovals()
		if err == nil {
			err = logdir.MakeFolder(m.fs, f.Folder)
		}
		if isDamaged(err) || isReadError(err) { // the folder was damaged after the broker started
			m.registerOfflineReplica(damagedFolder{f, err})
			return nil
		}
		if err != nil {
			w.dir.replicas.Add(-1)
			if !errors.Is(err, logdir.ErrFolderOccupied) {
				m.handleDirError(w.dir, err)
			}
			return fmt.Errorf("make the folder: %w", err)
		}
		r = m.openReplica(*w.settings, f, openNewFolder)
	}
	if r.p == nil {
		return nil // offline until the next start
	}
	if *w.settings != r.p.Settings() {
		r.p.SetConfig(*w.settings)
		m.hosted.changes.Touch(w.tp) // periodic tasks have scheduled it under the old settings
	}
	return m.applyLatestRole(r)
}
