package quorum

import (
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"log/slog"
	"os"
	"path"
	"regexp"
	"slices"
	"strings"
	"sync"

	"github.com/hashicorp/raft"

	"strandline/internal/disk"
)

const (
	snapshotFormat       = 1
	snapshotMetaFileName = "meta.json"
	checkpointDirName    = "checkpoint"
	unfinishedSuffix     = ".tmp"
)

// snapshotID matches the folder of a finished snapshot. Other programs can leave files beside those folders.
var snapshotID = regexp.MustCompile(`^\d{20}-\d{20}$`)

// snapshotMeta is the contents of meta.json.
type snapshotMeta struct {
	Format             int              `json:"format"`
	Index              uint64           `json:"index"`
	Term               uint64           `json:"term"`
	Configuration      []snapshotServer `json:"configuration"`
	ConfigurationIndex uint64           `json:"configurationIndex"`
	// Applied is the applied index inside the checkpoint.
	Applied uint64 `json:"applied"`
	// Received says that another server made the checkpoint.
	Received bool `json:"received,omitempty"`
	// Bytes is the length of the stream.
	Bytes int64 `json:"bytes"`
	// Files is the checkpoint's files in the order of the stream.
	Files []snapshotFile `json:"files"`
}

type snapshotServer struct {
	ID      string `json:"id"`
	Address string `json:"address"`
	Voter   bool   `json:"voter"`
}

func (m snapshotMeta) toRaftMeta(id string) *raft.SnapshotMeta {
	out := &raft.SnapshotMeta{
		Version:            1,
		ID:                 id,
		Index:              m.Index,
		Term:               m.Term,
		ConfigurationIndex: m.ConfigurationIndex,
		Size:               m.Bytes,
	}
	for _, s := range m.Configuration {
		server := raft.Server{ID: raft.ServerID(s.ID), Address: raft.ServerAddress(s.Address), Suffrage: raft.Nonvoter}
		if s.Voter {
			server.Suffrage = raft.Voter
		}
		out.Configuration.Servers = append(out.Configuration.Servers, server)
	}
	return out
}

// snapshotStore keeps the newest snapshot, and older ones only while they are
// read.
type snapshotStore struct {
	fs  disk.FS
	dir string
	log *slog.Logger
	// received, if set, is called once a snapshot from another server is durable.
	received func(index, term uint64) error

	mu      sync.Mutex
	readers map[string]int
}

var _ raft.SnapshotStore = (*snapshotStore)(nil)

// openSnapshots opens the folder and removes unfinished snapshots.
func openSnapshots(fs disk.FS, dir string, log *slog.Logger) (*snapshotStore, error) {
	if err := disk.EnsureDir(fs, dir); err != nil {
		return nil, err
	}
	s := &snapshotStore{fs: fs, dir: dir, log: log, readers: map[string]int{}}
	names, err := fs.List(dir)
	if err != nil {
		return nil, err
	}
	for _, name := range names {
		if id, unfinished := strings.CutSuffix(name, unfinishedSuffix); unfinished && snapshotID.MatchString(id) {
			if err := fs.RemoveAll(path.Join(dir, name)); err != nil {
				return nil, err
			}
		}
	}
	return s, nil
}

func (s *snapshotStore) meta(id string) (snapshotMeta, error) {
	var m snapshotMeta
	name := path.Join(s.dir, id, snapshotMetaFileName)
	data, err := disk.ReadFile(s.fs, name)
	if err != nil {
		return m, err
	}
	if err := json.Unmarshal(data, &m); err != nil {
		return m, &CorruptError{Name: name, Cause: err}
	}
	if m.Format != snapshotFormat {
		return m, &CorruptError{Name: name, Cause: fmt.Errorf("format %d is not known here", m.Format)}
	}
	return m, nil
}

// ids returns the ids of the finished snapshots, newest first. Ids start with the Raft index, so they sort by age.
func (s *snapshotStore) ids() ([]string, error) {
	names, err := s.fs.List(s.dir)
	if err != nil {
		return nil, err
	}
	names = slices.DeleteFunc(names, func(n string) bool { return !snapshotID.MatchString(n) })
	slices.Reverse(names)
	return names, nil
}

// List implements raft.SnapshotStore.
func (s *snapshotStore) List() ([]*raft.SnapshotMeta, error) {
	ids, err := s.ids()
	if err != nil {
		return nil, err
	}
	var out []*raft.SnapshotMeta
	for _, id := range ids {
		m, err := s.meta(id)
		if errors.Is(err, os.ErrNotExist) {
			continue // the snapshot is being removed
		}
		if err != nil {
			return nil, err
		}
		out = append(out, m.toRaftMeta(id))
	}
	return out, nil
}

// newest returns the newest snapshot's id and meta, false where there is none.
func (s *snapshotStore) newest() (string, snapshotMeta, bool, error) {
	ids, err := s.ids()
	if err != nil || len(ids) == 0 {
		return "", snapshotMeta{}, false, err
	}
	m, err := s.meta(ids[0])
	return ids[0], m, err == nil, err
}

func (s *snapshotStore) checkpointDir(id string) string {
	return path.Join(s.dir, id, checkpointDirName)
}

// Open implements raft.SnapshotStore. The reader generates the snapshot stream from the checkpoint's files on demand.
func (s *snapshotStore) Open(id string) (*raft.SnapshotMeta, io.ReadCloser, error) {
	s.mu.Lock()
	s.readers[id]++
	s.mu.Unlock()
	m, err := s.meta(id)
	if err != nil {
		s.release(id)
		return nil, nil, err
	}
	dir := s.checkpointDir(id)
	return m.toRaftMeta(id), &snapshotReader{
		snapshotStreamReader: newSnapshotStreamReader(s.fs, dir, m.Applied, m.Files),
		store:                s,
		id:                   id,
		checkpointed:         m.Applied,
	}, nil
}

func (s *snapshotStore) release(id string) {
	s.mu.Lock()
	if s.readers[id]--; s.readers[id] <= 0 {
		delete(s.readers, id)
	}
	s.mu.Unlock()
	s.removeOldSnapshots()
}

// removeOldSnapshots removes all snapshots except the newest and those being read. Failed
// removals are retried after the next snapshot.
func (s *snapshotStore) removeOldSnapshots() {
	ids, err := s.ids()
	if err != nil || len(ids) < 2 {
		return
	}
	for _, id := range ids[1:] {
		s.mu.Lock()
		busy := s.readers[id] > 0
		s.mu.Unlock()
		if busy {
			continue
		}
		if err := s.remove(id); err != nil {
			s.log.Warn("an old metadata snapshot could not be removed", "snapshot", id, "err", err)
		}
	}
}

// remove makes a snapshot invisible at once, then removes its files.
func (s *snapshotStore) remove(id string) error {
	trash := path.Join(s.dir, id+unfinishedSuffix)
	if err := s.fs.Rename(path.Join(s.dir, id), trash); err != nil {
		return err
	}
	return s.fs.RemoveAll(trash)
}

// snapshotReader streams a snapshot to a peer. The local FSM uses its folder
// instead.
type snapshotReader struct {
	*snapshotStreamReader
	store *snapshotStore
	id    string
	once  sync.Once
	// checkpointed is the applied index inside the snapshot's checkpoint.
	checkpointed uint64
}

// Close implements io.Closer.
func (r *snapshotReader) Close() error {
	err := r.snapshotStreamReader.Close()
	r.once.Do(func() { r.store.release(r.id) })
	return err
}

// Create implements raft.SnapshotStore.
func (s *snapshotStore) Create(
	_ raft.SnapshotVersion, index, term uint64, configuration raft.Configuration, configurationIndex uint64,
	_ raft.Transport,
) (raft.SnapshotSink, error) {
	m := snapshotMeta{
		Format:             snapshotFormat,
		Index:              index,
		Term:               term,
		ConfigurationIndex: configurationIndex,
	}
	for _, server := range configuration.Servers {
		m.Configuration = append(m.Configuration, snapshotServer{
			ID:      string(server.ID),
			Address: string(server.Address),
			Voter:   server.Suffrage == raft.Voter,
		})
	}
	id := fmt.Sprintf("%020d-%020d", index, term)
	temp := path.Join(s.dir, id+unfinishedSuffix)
	if err := s.fs.RemoveAll(temp); err != nil {
		return nil, err
	}
	if err := disk.EnsureDir(s.fs, temp); err != nil {
		return nil, err
	}
	return &snapshotSink{store: s, id: id, temp: temp, meta: m}, nil
}

// snapshotSink writes a new snapshot, either from a checkpoint of the local state (fromCheckpoint) or from the leader's
// snapshot stream (Write).
type snapshotSink struct {
	store  *snapshotStore
	id     string
	temp   string
	meta   snapshotMeta
	stream *snapshotStreamWriter
	filled bool
	done   bool
}

// ID implements raft.SnapshotSink, as do Write, Close and Cancel.
func (s *snapshotSink) ID() string { return s.id }

func (s *snapshotSink) dir() string { return path.Join(s.temp, checkpointDirName) }

// fromCheckpoint fills the snapshot from a folder that fn makes and syncs.
func (s *snapshotSink) fromCheckpoint(fn func(dir string) (applied uint64, err error)) error {
	applied, err := fn(s.dir())
	if err != nil {
		return err
	}
	names, err := s.store.fs.List(s.dir())
	if err != nil {
		return err
	}
	for _, name := range names {
		info, err := s.store.fs.Stat(path.Join(s.dir(), name))
		if err != nil {
			return err
		}
		s.meta.Files = append(s.meta.Files, snapshotFile{Name: name, Bytes: info.Bytes})
	}
	s.meta.Applied = applied
	s.filled = true
	return nil
}

func (s *snapshotSink) Write(p []byte) (int, error) {
	if s.stream == nil {
		if err := s.store.fs.MkdirAll(s.dir()); err != nil {
			return 0, err
		}
		s.stream = &snapshotStreamWriter{fs: s.store.fs, dir: s.dir(), name: "metadata snapshot " + s.id}
	}
	return s.stream.Write(p)
}

func (s *snapshotSink) Close() error {
	if s.done {
		return nil
	}
	if err := s.finish(); err != nil {
		return errors.Join(err, s.Cancel())
	}
	s.done = true
	s.store.removeOldSnapshots()
	if !s.meta.Received || s.store.received == nil {
		return nil
	}
	// Reset the Raft log to this snapshot only if it is the newest. Resetting to an older snapshot would leave a gap in
	// the log.
	newest, _, _, err := s.store.newest()
	if err != nil || newest != s.id {
		return err
	}
	return s.store.received(s.meta.Index, s.meta.Term)
}

func (s *snapshotSink) finish() error {
	if s.stream != nil {
		if err := s.stream.finish(); err != nil {
			return err
		}
		s.meta.Applied = s.stream.applied
		s.meta.Files = s.stream.files
		s.meta.Received = true
		s.filled = true
	}
	if !s.filled {
		return &CorruptError{Name: "metadata snapshot " + s.id, Cause: errStreamTruncated}
	}
	s.meta.Bytes = snapshotStreamSize(s.meta.Files)
	data, err := json.MarshalIndent(s.meta, "", "  ")
	if err != nil {
		return err
	}
	if err := disk.WriteFileAtomic(s.store.fs, path.Join(s.temp, snapshotMetaFileName), append(data, '\n')); err != nil {
		return err
	}
	final := path.Join(s.store.dir, s.id)
	if _, err := s.store.fs.Stat(final); err == nil { // a snapshot with the same index exists already
		if err := s.store.fs.RemoveAll(s.temp); err != nil {
			return err
		}
		return nil
	}
	if err := s.store.fs.Rename(s.temp, final); err != nil {
		return err
	}
	return s.store.fs.SyncDir(s.store.dir)
}

func (s *snapshotSink) Cancel() error {
	if s.done {
		return nil
	}
	s.done = true
	var err error
	if s.stream != nil {
		err = s.stream.abort()
	}
	return errors.Join(err, s.store.fs.RemoveAll(s.temp))
}
