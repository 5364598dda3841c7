package replication

import (
	"time"

	"strandline/internal/cluster"
)

// A response with only a new high watermark or log start offset is delayed, in case records arrive to send with it.
// Otherwise every append would cost two round trips (R6).
const (
	shortLinger = 5 * time.Millisecond   // if someone may be waiting for the offset
	longLinger  = 200 * time.Millisecond // otherwise
)

// lingerAfterRead returns how long the partition's new offsets may wait for records.
func (p *sessionPartition) lingerAfterRead(followerServesConsumers bool) time.Duration {
	logStartMoved := p.result.LogStartOffset > p.lastSent.logStart // DeleteRecords waits for the follower (partition P9)
	holdsThrottle := p.lastSent.highWatermark == cluster.NoOffset  // see positionToSend
	if followerServesConsumers || logStartMoved || holdsThrottle || !p.result.WatermarkMayWait {
		return shortLinger
	}
	return longLinger
}

// onWatermark is called when a partition's high watermark may have moved. A waiting session sleeps on until the linger
// ends, because records usually wake it before that.
func (s *session) onWatermark(p *sessionPartition) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.queueLocked(p)
	switch {
	case !s.waiting:
	case s.m.stopping.Load():
		s.wakeLocked()
	default:
		now := time.Now()
		if s.unreadSince.IsZero() {
			s.unreadSince = now
		}
		s.scheduleWakeLocked(now.Add(p.linger))
	}
}

// BeginShutdown sends the followers the high watermarks that are waiting for records, and delays no later one. Call it
// before a controlled shutdown moves the leaders, so that the new leaders know what is committed.
func (m *Manager) BeginShutdown() {
	m.stopping.Store(true)
	m.mu.Lock()
	defer m.mu.Unlock()
	for s := range m.allSessionsLocked() {
		s.link.wake()
	}
}
