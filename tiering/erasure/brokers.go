package erasure

import (
	"context"
	"fmt"
	"maps"
	"path"
	"slices"
	"time"

	"strandline/internal/cluster"
	"strandline/internal/peer"
	"strandline/metadata/image"
)

const (
	methodCopy         = "erasure.copy"
	methodHurryJournal = "erasure.hurry-journal"
	// brokerTimeout bounds a call to another broker, which lists the folder of each of its replicas.
	brokerTimeout = 10 * time.Second
	// fencedTimeout replaces brokerTimeout for a broker that is most likely down.
	fencedTimeout = 500 * time.Millisecond
)

// RegisterHandlers starts serving the calls of other brokers.
func (s *Service) RegisterHandlers() {
	peer.Handle(s.cfg.Mesh, methodCopy, peer.InterBroker,
		func(ctx context.Context, _ peer.Identity, r Request) (Copy, error) {
			if err := s.cfg.CatchUp(ctx); err != nil { // the caches are judged by the catalog
				return Copy{}, err
			}
			return s.ownCopy(r), nil
		})
	peer.Handle(s.cfg.Mesh, methodHurryJournal, peer.InterBroker,
		func(context.Context, peer.Identity, struct{}) (struct{}, error) {
			s.cfg.HurryJournal()
			return struct{}{}, nil
		})
}

// otherBrokers returns the registered brokers besides this one, whether or not they run.
func (s *Service) otherBrokers() []*image.Broker {
	img := s.cfg.Image()
	return slices.DeleteFunc(slices.Clone(img.Brokers()), func(b *image.Broker) bool {
		return b.ID == s.cfg.Self || img.IsFormerBroker(b.ID)
	})
}

func callBroker[T any](ctx context.Context, mesh *peer.Mesh, b *image.Broker, method string, request any) (T, error) {
	timeout := brokerTimeout
	if b.Fenced {
		timeout = fencedTimeout
	}
	ctx, cancel := context.WithTimeout(ctx, timeout)
	defer cancel()
	return peer.CallBroker[T](ctx, mesh, b.ID, method, request)
}

// findCopies asks every broker, because one without a replica may have had one, or may have cached an object.
func (s *Service) findCopies(ctx context.Context, t *image.Topic, below []cluster.Offset) []Copy {
	r := Request{Topic: t.Name, TopicID: t.ID, Below: below}
	others := s.otherBrokers()
	copies := make([]Copy, len(others))
	peer.AskAll(slices.All(others), func(i int, b *image.Broker) {
		var err error
		if copies[i], err = callBroker[Copy](ctx, s.cfg.Mesh, b, methodCopy, r); err != nil {
			why := "does not answer for its disks (%v); start it, or remove it with `strandline cluster forget %d`"
			copies[i] = Copy{Broker: b.ID, Why: fmt.Sprintf(why, err, b.ID), Unseen: true} // E3
		}
	})
	return slices.DeleteFunc(append(copies, s.ownCopy(r)), func(c Copy) bool { return c.Why == "" })
}

// hurryJournal reaches the one broker that deletes the journal's objects, which otherwise looks once a minute.
func (s *Service) hurryJournal(ctx context.Context) {
	s.cfg.HurryJournal()
	peer.AskAll(slices.All(s.otherBrokers()), func(_ int, b *image.Broker) {
		_, _ = callBroker[struct{}](ctx, s.cfg.Mesh, b, methodHurryJournal, struct{}{})
	})
}

// ownCopy looks for old bytes on this broker. Its Why is "" if there are none. It goes by the names of the files, and
// not by the logs, because a log has forgotten a segment long before its file is deleted.
func (s *Service) ownCopy(r Request) Copy {
	search := diskSearch{Request: r, found: Copy{Broker: s.cfg.Self, Segments: map[int32]cluster.Offset{}}}
	dirs := s.cfg.LogDirs()
	for _, dir := range slices.Sorted(maps.Keys(dirs)) {
		err := dirs[dir]
		if err == nil {
			err = search.searchDir(s.cfg.FS.List, dir)
		}
		if err != nil {
			search.found.Unseen = true // E3
			search.found.Why = fmt.Sprintf("cannot search %s (%v); mend that disk, or remove it from log.dirs", dir, err)
			return search.found
		}
	}
	if search.found.Why == "" && s.cfg.CachesRetired(r.TopicID) {
		search.found.Why = "has parts of old objects in its cache, which it drops once no reader holds them"
	}
	return search.found
}

// diskSearch finds the files with a topic's old records, and describes one of the highest fileKind.
type diskSearch struct {
	Request
	found Copy
	worst fileKind
}

func (d *diskSearch) searchDir(list func(dir string) ([]string, error), dir string) error {
	folders, err := list(dir)
	if err != nil {
		return err
	}
	for _, folder := range folders {
		partition, ours := partitionOfFolder(folder, d.Topic)
		if !ours || int(partition) >= len(d.Below) || d.Below[partition] == 0 {
			continue
		}
		files, err := list(path.Join(dir, folder))
		if err != nil {
			return err // also if the folder is gone, because it may only have been renamed
		}
		for _, file := range files {
			kind, base := judgeFile(folder, file, d.Below[partition])
			if kind > d.worst {
				d.worst, d.found.Why = kind, describeFile(kind, path.Join(dir, folder, file))
			}
			if first, seen := d.found.Segments[partition]; kind == liveSegment && (!seen || base < first) {
				d.found.Segments[partition] = base
			}
		}
	}
	return nil
}
