package lifecycle

import (
	"context"
	"maps"
	"slices"
	"time"

	"strandline/internal/chans"
	"strandline/internal/cluster"
	"strandline/metadata/config"
	"strandline/metadata/image"
)

// lease is the period during which the controller cannot have moved this broker's leaderships without its knowledge
// (F4). It is immutable.
type lease struct {
	session    time.Duration
	sessionEnd time.Time     // one session after the last answered heartbeat was sent
	timeout    time.Duration // the shortest silence for which a controller fences this broker; at most session
	until      time.Time     // never after sessionEnd
	dropped    time.Time     // when a hung disk last ended the lease (F5)
	// noTakeoverUntil extends an expired lease: the time until which each other broker cannot have become leader.
	noTakeoverUntil map[cluster.BrokerID]time.Time
	// vouchedUntil is noTakeoverUntil without the extensions for brokers that only seemed to be down.
	vouchedUntil map[cluster.BrokerID]time.Time
}

// extendedTo returns a copy of the lease that lasts at least until the given time, but not beyond its session.
func (l lease) extendedTo(until time.Time) *lease {
	l.until = earlier(later(l.until, until), l.sessionEnd)
	return &l
}

// extendedByContact returns a copy of the lease, extended because the controller has noted a call made at time asked.
// Such a call needs no disk, so a slow metadata log has the whole session to answer a heartbeat. A new controller waits
// for at least half the timeout. An expired lease stays expired, since the controller may have fenced the broker before
// the call.
func (l lease) extendedByContact(asked, answered time.Time) *lease {
	if !answered.Before(l.until) {
		return &l
	}
	return l.extendedTo(asked.Add(l.timeout / 2))
}

func earlier(a, b time.Time) time.Time { return slices.MinFunc([]time.Time{a, b}, time.Time.Compare) }

func later(a, b time.Time) time.Time { return slices.MaxFunc([]time.Time{a, b}, time.Time.Compare) }

// extendedByPeerConfirmations returns a copy of the lease, extended with the result of a Cluster.LeaseWitnesses call
// made at time asked. Brokers that vouched or are down cannot take over for half the timeout, because a new controller
// waits at least that long. A broker that may have been leader when it went down does not count, since it may have
// accepted records. Results may arrive in any order.
func (l lease) extendedByPeerConfirmations(
	asked time.Time, vouching []cluster.BrokerID, down map[cluster.BrokerID]time.Time,
) *lease {
	next := map[cluster.BrokerID]time.Time{}
	maps.Copy(next, l.noTakeoverUntil)
	vouched := map[cluster.BrokerID]time.Time{}
	maps.Copy(vouched, l.vouchedUntil)
	until := asked.Add(l.timeout / 2)
	for _, id := range vouching {
		next[id] = later(next[id], until)
		vouched[id] = later(vouched[id], until)
	}
	for id, since := range down {
		if since.Before(l.until) || since.Before(l.noTakeoverUntil[id]) {
			next[id] = later(next[id], until)
		}
	}
	l.noTakeoverUntil = next
	l.vouchedUntil = vouched
	return &l
}

// rulesOutLeaderChange reports whether no other replica can have become p's leader unnoticed by self.
func (l lease) rulesOutLeaderChange(img *image.Image, p *image.Partition, self cluster.BrokerID, now time.Time) bool {
	if now.Before(l.until) {
		return true
	}
	mayHaveTakenOver := func(id cluster.BrokerID) bool {
		b, ok := img.Broker(id)
		unfenced := ok && !b.Fenced
		electable := unfenced || slices.Contains(p.ISR, id) || slices.Contains(p.ELR, id)
		return id != self && electable && !now.Before(l.noTakeoverUntil[id])
	}
	return !slices.ContainsFunc(p.Replicas, mayHaveTakenOver)
}

// lapsed reports whether another unfenced broker may have taken over partitions unnoticed by self.
func (l lease) lapsed(img *image.Image, self cluster.BrokerID, now time.Time) bool {
	return !now.Before(l.until) && slices.ContainsFunc(img.Brokers(), func(b *image.Broker) bool {
		return b.ID != self && !b.Fenced && !now.Before(l.noTakeoverUntil[b.ID])
	})
}

// Leads reports whether this broker leads a partition and can still be sure of it.
// It takes no lock and does not allocate.
func (l *Lifecycle) Leads(tp cluster.TopicPartition) bool {
	return l.leadsUnder(l.lease.Load(), tp)
}

// LeadsConfirmed is like Leads, but needs an answer from the controller or from every replica that could take over. A
// replica that refuses connections may be running behind a firewall.
func (l *Lifecycle) LeadsConfirmed(tp cluster.TopicPartition) bool {
	s := *l.lease.Load()
	s.noTakeoverUntil = s.vouchedUntil
	return l.leadsUnder(&s, tp)
}

// LeadsWithoutController reports whether the lease has expired, and this broker leads a partition only because its
// other replicas vouch for that or are down.
func (l *Lifecycle) LeadsWithoutController(tp cluster.TopicPartition) bool {
	s := l.lease.Load() // only once: a lease that is renewed in between would pass both tests
	return !time.Now().Before(s.until) && l.leadsUnder(s, tp)
}

// leadsUnder loads the image after the caller has loaded the lease, so that the image is at least as new.
func (l *Lifecycle) leadsUnder(s *lease, tp cluster.TopicPartition) bool {
	img := l.cfg.Cluster.Image()
	_, p, ok := img.Partition(tp)
	return ok && p.Leader == l.cfg.Registration.Broker && s.rulesOutLeaderChange(img, p, p.Leader, time.Now())
}

// LeaderMayBeStale reports whether the image may name the wrong leader for a partition, because
// this broker has no lease that covers it. It takes no lock and does not allocate.
func (l *Lifecycle) LeaderMayBeStale(p *image.Partition) bool {
	return !l.lease.Load().rulesOutLeaderChange(l.cfg.Cluster.Image(), p, l.cfg.Registration.Broker, time.Now())
}

// SinceLeaseExpiry returns how long ago the last lease granted by the controller expired; it is negative while that
// lease is valid. It ignores extensions by peers, so it bounds how stale this broker's metadata and tier catalog may
// be.
func (l *Lifecycle) SinceLeaseExpiry() time.Duration { return time.Since(l.lease.Load().until) }

// LeaseLapses returns how often the lease of this running broker has lapsed.
func (l *Lifecycle) LeaseLapses() int64 {
	l.mu.Lock()
	defer l.mu.Unlock()
	return l.lapses
}

// reportLapse logs and counts a lapse of the lease, and logs its end. Call it before the lease is
// extended too, so that no lapse is missed.
func (l *Lifecycle) reportLapse() {
	if l.cfg.Cluster == nil {
		return
	}
	l.mu.Lock()
	defer l.mu.Unlock()
	s, now := l.lease.Load(), time.Now()
	lapsed := s.lapsed(l.cfg.Cluster.Image(), l.cfg.Registration.Broker, now)
	switch {
	case lapsed && !l.inLapse && l.machine.phase == Running:
		l.inLapse = true
		l.lapses++
		l.cfg.Logger.Warn("lease lapsed, this broker refuses partitions that another may have taken over",
			"reason", l.lapseReason(s, now))
	case !lapsed && l.inLapse:
		l.inLapse = false
		l.cfg.Logger.Info("lease renewed")
	}
}

func (l *Lifecycle) lapseReason(s *lease, now time.Time) string {
	switch {
	case l.cfg.Disks() == cluster.Unhealthy:
		return "its disk hangs"
	case !now.Before(s.sessionEnd):
		return "no heartbeat was answered for a whole session"
	}
	return "it has lost contact with the controller"
}

// healthToReport returns the health to report in a heartbeat. An expired session counts as unhealthy: a broker that
// gets heartbeat responses too late would otherwise remain leader of partitions that it does not serve.
func (l *Lifecycle) healthToReport() cluster.Condition {
	if s := l.lease.Load(); s.session > 0 && !time.Now().Before(s.sessionEnd) {
		return cluster.Unhealthy
	}
	return l.cfg.Disks()
}

// mustDropLease reports whether a disk hangs and the metadata does not yet show that this broker has given up its
// partitions. The controller is about to move them, and this broker may never see that update (F5).
func (l *Lifecycle) mustDropLease() bool {
	if l.cfg.Cluster == nil || l.cfg.Disks() != cluster.Unhealthy {
		return false
	}
	b, ok := l.cfg.Cluster.Image().Broker(l.cfg.Registration.Broker)
	return !ok || b.Active()
}

// changeLease replaces the lease with what change makes of it. change runs again if another change came between.
func (l *Lifecycle) changeLease(change func(lease) *lease) {
	for {
		if s := l.lease.Load(); l.lease.CompareAndSwap(s, change(*s)) {
			return
		}
	}
}

func (l *Lifecycle) dropLeaseIfDiskHung() {
	if !l.mustDropLease() {
		return
	}
	l.changeLease(func(s lease) *lease {
		now := time.Now()
		return &lease{
			session:    s.session,
			sessionEnd: earlier(s.sessionEnd, now),
			timeout:    s.timeout,
			until:      earlier(s.until, now),
			dropped:    now,
		}
	})
}

// renewLease extends the lease for an answered heartbeat. What peers have confirmed stays, because it may outlast a
// heartbeat that was answered late.
func (l *Lifecycle) renewLease(sent time.Time, sessionTimeout time.Duration) {
	l.reportLapse()
	l.changeLease(func(s lease) *lease {
		if l.mustDropLease() {
			return &s
		}
		if sessionTimeout < s.session { // peers have confirmed more than this controller grants
			s.noTakeoverUntil, s.vouchedUntil = nil, nil
		}
		s.session = sessionTimeout
		s.sessionEnd = sent.Add(sessionTimeout)
		s.timeout = sessionTimeout
		if l.cfg.hasSilenceTimeout() {
			s.timeout = min(s.timeout, config.SilenceTimeout)
		}
		return s.extendedTo(sent.Add(s.timeout))
	})
	l.reportLapse()
}

// DisksChanged must be called whenever the result of Config.Disks changes to or from Unhealthy.
func (l *Lifecycle) DisksChanged() {
	l.dropLeaseIfDiskHung()
	l.HeartbeatNow()
}

// pollPeersToExtendLease asks the other nodes to vouch for this broker's lease while heartbeats go unanswered.
func (l *Lifecycle) pollPeersToExtendLease() {
	next := time.Now()
	for chans.Sleep(l.ctx, time.Until(next)) {
		l.reportLapse()
		s, asked := l.lease.Load(), time.Now()
		if s.session == 0 || l.mustDropLease() { // no lease to continue
			next = asked.Add(l.cfg.HeartbeatEvery)
			// a heartbeat that waits for a disk must not look like silence
			if l.cfg.hasSilenceTimeout() && l.Phase() != Registering {
				ctx, cancel := context.WithDeadline(l.ctx, next)
				l.cfg.Cluster.LeaseWitnesses(ctx, 0, func([]cluster.BrokerID, map[cluster.BrokerID]time.Time, bool) {})
				cancel()
			}
			continue
		}
		if next = s.until.Add(-s.timeout / 2); asked.Before(next) {
			continue
		}
		next = asked.Add(s.pollInterval())
		l.wg.Go(func() { l.askWitnesses(s, asked) })
	}
}

// pollInterval is the time between two questions to the other nodes.
func (l lease) pollInterval() time.Duration { return l.timeout / 8 }

// askWitnesses asks the other nodes once, and extends the lease with each answer when it arrives. An answer counts for
// half the timeout from the question, so it waits that long, and several calls overlap.
func (l *Lifecycle) askWitnesses(whenAsked *lease, asked time.Time) {
	ctx, cancel := context.WithDeadline(l.ctx, asked.Add(whenAsked.timeout/2))
	defer cancel()
	extend := func(vouching []cluster.BrokerID, down map[cluster.BrokerID]time.Time, heard bool) {
		l.reportLapse()
		l.changeLease(func(s lease) *lease {
			if !s.dropped.Equal(whenAsked.dropped) || s.timeout != whenAsked.timeout { // the question was about another lease
				return &s
			}
			extended := s.extendedByPeerConfirmations(asked, vouching, down)
			if heard {
				return extended.extendedByContact(asked, time.Now())
			}
			return extended
		})
	}
	l.cfg.Cluster.LeaseWitnesses(ctx, whenAsked.pollInterval(), extend)
}
