package replicas

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"math"
	"path"
	"runtime"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"strandline/broker/partition"
	"strandline/broker/storage/locallog"
	"strandline/broker/storage/logdir"
	"strandline/broker/storage/producerstate"
	"strandline/broker/storage/segment"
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
		if isDamaged(err) { // the folder was damaged after the broker started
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
	}
	return m.applyLatestRole(r)
}

// openOptions describes whether a replica's log is new, found on disk, or reopened after a failure.
type openOptions struct {
	made bool // the folder is new and has no checkpoint entries
	// again is true if the replica is being reopened after failing in this process. The offsets below are its last known
	// values, which are as reliable as checkpoints; NoOffset means unknown.
	again                         bool
	flushed, start, highWatermark cluster.Offset
	// changed is true if the replica failed because another process changed its files. end is then its previous log end
	// offset, and hole is the first offset known to be missing.
	changed   bool
	hole, end cluster.Offset
	heal      *healPlan // set if the replica went offline to be healed
}

var (
	openNewFolder      = openOptions{made: true}
	openExistingFolder = openOptions{}
	openAfterFailure   = openOptions{
		again:         true,
		flushed:       cluster.NoOffset,
		start:         cluster.NoOffset,
		highWatermark: cluster.NoOffset,
		hole:          cluster.NoOffset,
		end:           cluster.NoOffset,
	}
)

// openReplica opens the log in a folder and registers the replica. If the log cannot be opened, the replica is offline.
func (m *Manager) openReplica(settings config.Topic, f folder, o openOptions) *replica {
	cfg, mark := m.logConfig(settings, f, o)
	r := &replica{folder: f, home: &atomic.Pointer[dir]{}, logStartMu: &disk.RWMutex{}}
	r.home.Store(f.dir)
	tp := f.TopicPartition()
	// the controller is told of a lost tail (M10)
	cfg.Replicated = (!m.started || o.changed) && hasPeers(m.cfg.Watch.Image(), tp)
	log, err := m.openLogIn(f.dir, cfg)
	if err != nil {
		m.handleOpenFailure(r, o, cfg.Replicated, err)
	} else {
		m.logMissingOffsetRanges(settings, f, log)
		if o == openExistingFolder || o.changed {
			m.logLostLeadingOffsets(settings, f, cfg, log)
		}
		r.role = &roleState{
			hole:     minKnownOffset(firstOffsetToRefetch(settings, cfg, log), firstLostOffsetAfterReopen(o, cfg, log)),
			heal:     o.heal,
			notified: partition.Leadership{Leader: cluster.NoBroker, LeaderEpoch: cluster.NoLeaderEpoch},
		}
		r.role.incomplete.Store(o.changed && r.role.hole != cluster.NoOffset)
		r.role.keepsLogStart.Store(r.role.hole != cluster.NoOffset)
		home := r.home
		r.p = partition.New(partition.Config{
			TopicPartition: tp,
			Topic:          f.Key.Topic,
			Self:           m.self,
			Settings:       settings,
			Log:            log,
			HighWatermark:  mark,
			Remote:         m.cfg.Remote,
			Keeper:         m.cfg.Keeper,
			Checkpoint:     m,
			ISR:            m.cfg.ISR,
			Broker:         m.brokerStateFunc(tp),
			Counters:       &m.counters,
			Lower:          func(to partition.Checkpoints) error { return m.lowerCheckpoints(home.Load(), f.Key, to) },
			FlushSlots:     func() chan struct{} { return home.Load().slots },
			EarlySyncSlots: func() chan struct{} { return home.Load().earlySlots },
			DiskFull:       func() bool { return m.Space.diskFull(home.Load()) },
			DiskLow:        func() bool { return m.Space.diskLowNow(home.Load()) },
			Withheld:       m.cfg.Withheld,
			Load:           m.load,
			OnNoSpace:      func(err error) { home.Load().recordNoSpace(err) },
			Shortage:       func() partition.DiskShortage { return home.Load().shortage() },
			OnChange:       m.hosted.changes.TouchFunc(tp),
			OnOffline:      func(err error) { m.inbox.addFailure(tp, err) },
			OnOffer:        func() { m.cfg.OnOffer(tp) },
			Now:            m.cfg.Now,
			Logger:         m.cfg.Logger,
		})
	}
	if !o.made && !o.again { // new and reopened replicas are already counted in their directory
		f.dir.replicas.Add(1)
	}
	m.hosted.put(r)
	if r.p != nil && r.p.HasDamagedSegment() {
		m.onDamage(tp)
	}
	if _, p, ok := m.cfg.Watch.Image().Partition(tp); !ok || p.Dir(m.self) != r.reportedDir(p) {
		m.dirReportDue.Store(true)
	}
	if r.p != nil && m.cfg.Hosting != nil {
		m.cfg.Hosting.Hosted(r.p)
	}
	return r
}

// handleOpenFailure reports why a replica's log did not open, and plans another try if one can help.
func (m *Manager) handleOpenFailure(r *replica, o openOptions, replicated bool, err error) {
	r.err, r.from = err, openAfterFailure
	if o.again {
		r.from = o
	}
	_, damaged := damagedSegment(err)
	again, remedy := isDiskFullError(err) || disk.IsOutOfDescriptors(err), openFailureAdvice(r.folder, err)
	switch {
	case replicated && damaged:
		r.from.changed, remedy = true,
			"the segment is copied again as soon as another replica leads; if none can, restore the file from a copy and restart"
	case o.changed && segment.IsFileChanged(err):
		remedy = "leave the folder alone; the replica is opened again by itself"
	default:
		r.from.changed = o.changed && again
	}
	m.cfg.Logger.Error("replica cannot be opened",
		"partition", r.Key.String(), "dir", r.dir.Path, "err", err, "remedy", remedy)
	if again || !r.from.changed {
		m.handleDirError(r.dir, err)
	}
	if again || r.from.changed {
		m.inbox.addFailure(r.TopicPartition(), err)
	}
}

// openLogIn is openLog, which during the start may use the directory's ballast. Recovery writes a little, and a log
// must be open before its segments can be removed to make room.
func (m *Manager) openLogIn(d *dir, cfg locallog.Config) (log *locallog.Log, err error) {
	if m.started {
		return openLog(cfg)
	}
	err = d.ballast.RetryIfFull(func() (err error) {
		log, err = openLog(cfg)
		cfg.CleanStop, cfg.Rewrite = false, true // a second attempt follows a failure
		return err
	})
	return log, err
}

// openLog opens a replica's log. With flush.messages=1 the high watermark cannot pass
// the flushed offset, and recovery counts records past the checkpoint as unflushed. They
// are synced here, or a new leader would briefly hide records that it had acknowledged.
func openLog(cfg locallog.Config) (*locallog.Log, error) {
	log, err := locallog.Open(cfg)
	if err != nil || cfg.Settings.FlushMessages != 1 {
		return log, err
	}
	// A full disk leaves the log usable, and the partition repeats the sync.
	err = log.Flush(context.Background())
	if log.Err() != nil {
		return nil, errors.Join(err, log.Close(false))
	}
	return log, nil
}

// openFailureAdvice returns the operator's remedy for a log that does not open.
func openFailureAdvice(f folder, err error) string {
	switch {
	case isDiskFullError(err):
		return "free some room; the replica is opened again by itself"
	case disk.IsOutOfDescriptors(err):
		return "the replica is opened again by itself; if this repeats, raise the limit of open files (ulimit -n) and restart"
	case isDamaged(err):
		return "restore the file from a copy and restart (strandline segment dump --deep tells what is damaged); or, where the leader, another replica or the object store has the records, move the folder " +
			f.Path() +
			" out of the log directory and restart: the replica is then made anew from those, and without them it begins empty"
	}
	return "repair the disk and restart; the folder is kept as it is"
}

// logMissingOffsetRanges logs the offset ranges that are missing after the first segment.
func (m *Manager) logMissingOffsetRanges(settings config.Topic, f folder, log *locallog.Log) {
	for _, gone := range provenLosses(settings, log) {
		if gone.To <= log.LocalStartOffset() {
			continue
		}
		m.cfg.Logger.Error("records are missing: a segment was lost or cut short; the rest is served",
			"partition", f.Key.String(), "dir", f.dir.Path, "from", gone.From, "to", gone.To-1)
	}
}

// logLostLeadingOffsets logs an error if the log has lost its first segment. If the catalog holds the log start offset,
// the partition reports the gap instead.
func (m *Manager) logLostLeadingOffsets(settings config.Topic, f folder, cfg locallog.Config, log *locallog.Log) {
	first := log.LocalStartOffset()
	lost := log.LostSegments()
	listed := len(lost) > 0 && lost[0].To <= first
	checkpointed := f.dir.StartsCertain && startsPastCheckpoint(settings, cfg, log)
	unsynced := !cfg.Replicated && log.MayLackFirstSegment() // a replica with peers fetches it again
	if (!listed && !checkpointed && !unsynced) || m.logStartInCatalog(f.TopicPartition()) {
		return
	}
	m.cfg.Logger.Error("records are missing: the first segment was lost; the log starts after them",
		"partition", f.Key.String(), "dir", f.dir.Path, "from", max(cfg.LogStart, 0), "to", first-1)
}

// startsPastCheckpoint reports whether offsets are missing between the checkpointed log start offset and the first
// segment. That gap means data loss: retention checkpoints the new start before it removes a segment, and compaction
// keeps the first base offset.
func startsPastCheckpoint(settings config.Topic, cfg locallog.Config, log *locallog.Log) bool {
	if cfg.LogStart == cluster.NoOffset || cfg.LogStart >= log.LocalStartOffset() {
		return false
	}
	// No records were lost: a follower that resets its log lowers its recovery point first and checkpoints its new start
	// last.
	if cfg.RecoveryPoint <= cfg.LogStart {
		return false
	}
	// No loss either: in earlier releases, a follower dropped its empty first segment if an offset gap overflowed an
	// int32.
	compacted := settings.CleanupPolicy.Compact() || log.Compacted()
	return !compacted || log.Segments()[0].Next-cfg.LogStart <= math.MaxInt32
}

// logConfig returns the configuration and the high watermark for opening a
// replica's log.
func (m *Manager) logConfig(settings config.Topic, f folder, o openOptions) (locallog.Config, cluster.Offset) {
	cfg := locallog.Config{
		FS:           m.cfg.Descriptors.GuardFS(m.fs),
		Dir:          f.Path(),
		Partition:    f.Key.String(),
		Identity:     logIdentity(f.Meta.Topic, f.Key),
		Settings:     partition.LogSettings(settings),
		LogStart:     cluster.NoOffset,
		RemoteBelow:  m.cfg.Remote != nil,
		FolderSync:   func() error { return f.Sync(m.fs) },
		Producers:    producerstate.Config{Expiration: settings.ProducerIDExpiration},
		Handles:      m.handles,
		Recent:       m.recent,
		Now:          m.cfg.Now,
		Logger:       m.cfg.Logger,
		Hook:         m.cfg.Hook,
		Writers:      f.dir.writers,
		OnDamage:     func() { m.onDamage(f.TopicPartition()) },
		OnUnreadable: func(file string) { m.onUnreadable(f, file) },
		OnSync:       func() { m.hosted.onLogSynced(f.TopicPartition()) },
	}
	mark := cluster.NoOffset
	if !o.made {
		cfg.CleanStop, cfg.Rewrite = f.dir.Clean && !o.again, o.again
		cfg.RecoveryPoint, _ = f.dir.Recovery.Get(f.Key)
		if start, ok := f.dir.Starts.Get(f.Key); ok {
			cfg.LogStart = start
		}
		if o, ok := f.dir.Marks.Get(f.Key); ok {
			mark = o
		}
	}
	if o.again {
		cfg.RecoveryPoint = max(cfg.RecoveryPoint, o.flushed)
		cfg.LogStart = max(cfg.LogStart, o.start)
		mark = max(mark, o.highWatermark)
	}
	if m.cfg.Remote != nil && !settings.Attach.ReadOnly() { // an attached replica's log stays empty, at offset 0
		if start, known := m.cfg.Remote.LogStartOffset(f.TopicPartition()); known {
			cfg.LogStart = start
		}
		if end, known := m.cfg.Remote.RemoteEndOffset(f.TopicPartition()); known {
			cfg.RemoteEnd = end
		}
	}
	return cfg, mark
}

// handleReplicaFailure schedules a failed replica to be reopened if it ran out of disk space or file descriptors, or if
// another process changed its files, or for healing. Any other error takes the whole log directory offline, unless only
// this replica is corrupt.
func (m *Manager) handleReplicaFailure(f replicaFailure) {
	r := m.hosted.lookup(f.tp)
	switch {
	case r == nil:
	case isDiskFullError(f.err):
		m.reopenAfter[f.tp] = time.Time{}
		r.dir.recordNoSpace(f.err)
	case errors.As(f.err, new(*healPlan)):
		m.reopenAfter[f.tp] = time.Time{}
	case disk.IsOutOfDescriptors(f.err):
		m.reopenAfter[f.tp] = m.cfg.Now().Add(failedReplicaRetryInterval)
	case r.filesChanged():
		m.reopenAfter[f.tp] = m.cfg.Now().Add(failedReplicaRetryInterval) // whatever changes the files may not be done
	default:
		m.handleDirError(r.dir, f.err)
	}
	m.reportDirsNow()
}

// handleDirError takes a directory offline with all its replicas, unless the error
// is about one replica's content.
func (m *Manager) handleDirError(d *dir, err error) {
	var corrupt *segment.CorruptError
	if errors.As(err, &corrupt) || errors.Is(err, locallog.ErrBadAppend) || errors.Is(err, disk.ErrUnreadable) {
		return
	}
	if isDiskFullError(err) {
		d.recordNoSpace(err)
		return
	}
	if disk.IsOutOfDescriptors(err) {
		m.cfg.Logger.Error("no file descriptor is left: fewer connections, or a higher limit (ulimit -n), are needed",
			"dir", d.Path, "err", err)
		return
	}
	if !d.offline.CompareAndSwap(nil, &err) {
		return
	}
	m.cfg.Logger.Error(
		"log directory offline until the next start: its replicas answer KAFKA_STORAGE_ERROR, the other directories go on",
		"dir", d.Path, "replicas", d.replicas.Load(), "err", err,
		"remedy", "repair or replace the disk, then restart; to give its data up take it from log.dirs")
	for _, r := range m.hosted.openReplicasIn(d) {
		r.p.TakeOffline(err)
	}
	m.cfg.OnDirOffline()
	if !slices.ContainsFunc(m.dirs, func(d *dir) bool { return d.offlineErr() == nil }) {
		m.cfg.Failed(fmt.Errorf("every log directory has failed, the last one %s: %w", d.Path, err))
	}
}

// reopenFailedReplicas reopens the replicas that went offline for lack of disk space (once there is
// some), for lack of a file descriptor or because their files were changed (after a
// pause). It returns those that have a log again.
func (m *Manager) reopenFailedReplicas() []cluster.TopicPartition {
	var back []cluster.TopicPartition
	now := m.cfg.Now()
	for tp, at := range m.reopenAfter {
		r := m.hosted.lookup(tp)
		if r == nil || r.dir.offlineErr() != nil {
			delete(m.reopenAfter, tp)
			continue
		}
		topic, p, ok := m.cfg.Watch.Image().Partition(tp)
		if !ok || r.dir.room.full.Load() || now.Before(at) {
			continue
		}
		opened, err := m.reopen(r, m.settings.topic(m.cfg.Watch.Image(), topic), p)
		if err != nil {
			m.handleDirError(r.dir, err)
		}
		if opened == nil {
			continue
		}
		delete(m.reopenAfter, tp) // a new failure adds the entry again
		if opened.p != nil {
			m.cfg.Logger.Info("replica is online again", "partition", r.Key.String(), "dir", r.dir.Path)
			back = append(back, tp)
		}
	}
	return back
}

// reopen opens a failed replica's log again. It returns nil if it must wait.
func (m *Manager) reopen(r *replica, settings config.Topic, p *image.Partition) (*replica, error) {
	if _, err := m.fs.Stat(path.Join(r.dir.Path, logdir.MetaPropertiesName)); err != nil {
		return nil, err // no folder is made on a disk that is not mounted (M4)
	}
	if ((len(p.Replicas) > 1 || r.filesChanged()) && p.Dir(m.self) != cluster.LostDirectory) ||
		(r.filesChanged() && p.Leader == m.self) {
		return nil, nil // the reopened log may be shorter, so wait until the replica has left the ISR and leadership
	}
	r, err := m.closeFailedReplica(r)
	switch {
	case err != nil:
		return nil, err
	case r.from.changed:
		return m.reopenAfterFilesChanged(r, settings, p)
	}
	return m.openReplica(settings, r.folder, r.from), nil
}
