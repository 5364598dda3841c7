package replicas

import "time"

// usableSpaceLifetime is how long a directory's usable space is remembered. Finding it visits every replica.
const usableSpaceLifetime = 500 * time.Millisecond

// usableSpace is what a directory could take above its reserve at some time, if it evicted all uploaded segments.
type usableSpace struct {
	bytes int64
	at    time.Time
}

// HasRoom reports whether every log directory can take that many more bytes before it refuses writes, even if nothing
// more is uploaded. It does not wait for a disk.
func (s *Space) HasRoom(bytes int64) bool {
	for _, d := range s.dirs {
		measured := d.offlineErr() == nil && d.totalBytes.Load() > 0
		if measured && d.freeBytes.Load()-s.reserve < bytes && s.usableBytes(d) < bytes {
			return false
		}
	}
	return true
}

// usableBytes counts uploaded segments as free. A long local retention fills any disk with them, up to the threshold
// of eviction.
func (s *Space) usableBytes(d *dir) int64 {
	now := s.now()
	if last := d.room.usable.Load(); last != nil && now.Sub(last.at) < usableSpaceLifetime {
		return last.bytes
	}
	bytes := d.freeBytes.Load() - s.reserve
	for _, e := range s.evictableSegments(s.hosted.openReplicasIn(d)) {
		bytes += e.removal.Segment.Bytes
	}
	d.room.usable.Store(&usableSpace{bytes, now})
	return bytes
}
