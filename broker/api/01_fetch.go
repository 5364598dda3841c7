package api

import (
	"cmp"
	"context"
	"errors"
	"slices"
	"sync"
	"time"

	"github.com/twmb/franz-go/pkg/kmsg"

	"strandline/broker/bucket/traffic"
	"strandline/broker/fetchsession"
	"strandline/broker/partition"
	"strandline/broker/wire"
	"strandline/internal/cluster"
	"strandline/metadata/access"
	"strandline/metadata/image"
)

// remoteGrace is how long a fetch that already has enough data waits for cached
// remote data.
const remoteGrace = 10 * time.Millisecond

// fetching is one fetch request in progress. It is pooled.
//
// Versions: 4 to 12 name topics, later ones by id (13); 5 adds the log start
// offset, 7 sessions, 9 leader epochs, 11 racks, 12 tags and diverging epochs,
// 15 moves the replica id into a tag, 16 names the leader where it is another.
type fetching struct {
	h        *Handler
	call     call
	req      kmsg.FetchRequest
	img      *image.Image
	code     int16 // top-level error code
	session  fetchSession
	meter    traffic.Client
	parts    []fetchPart
	bytes    int // record bytes read so far
	maxBytes int
	minBytes int
	failed   bool // a read failed: answer now
	remote   bool // some partitions wait for the remote tier
	doubtful bool // some partitions wait for confirmOutOfRange
	lacking  bool // some partitions wait for checkPositionsWithLeaders
	follower bool // the request has a replica id
	denied   bool // the caller may not act as a follower
	deadline time.Time
}

var fetchings = sync.Pool{New: func() any { return new(fetching) }}

// free returns a finished fetch to the pool. It keeps only short slices for
// reuse.
func (f *fetching) free() {
	parts, topics := f.parts, f.req.Topics
	if cap(parts) > keepTopics {
		parts = nil
	}
	if cap(topics) > keepTopics {
		topics = nil
	}
	clear(parts)
	clear(topics)
	*f = fetching{parts: parts[:0]}
	f.req.Topics = topics[:0]
	fetchings.Put(f)
}

// fetchPart is one partition of a fetch.
type fetchPart struct {
	key       fetchsession.Key // topic name or id, as in the request
	cached    *fetchsession.Part
	maxBytes  int
	partition Partition
	topic     *image.Topic
	image     *image.Partition // nil if the partition is not in the metadata
	read      partition.ReadRequest
	result    partition.ReadResult
	code      int16
	redirect  *image.Broker // the replica that the consumer should read instead
	known     bool          // result holds the partition's watermarks
	doubtful  bool          // this log lacks the consumer's position
	position  position
	left      bool // omitted from the response: unchanged in this session
}

// readsRemote reports whether the partition needs a remote read and has a byte budget for it.
func (p *fetchPart) readsRemote() bool {
	return p.result.Remote && p.code == codeNone && (p.read.MaxBytes > 0 || p.read.MinOneBatch)
}

func (h *Handler) fetch(_ context.Context, c call, out *wire.Out) (Deferred, error) {
	f := fetchings.Get().(*fetching)
	f.h, f.call, f.img = h, c, h.cfg.Cluster.Image()
	if err := h.decode(&c.Request, &f.req, false); err != nil {
		f.free()
		return nil, err
	}
	f.meter = h.meterOf(c, cmp.Or(c.from.Zone, f.req.Rack))
	f.call.detach()
	if f.prepare(); f.code != codeNone {
		c.Quota.Finish()
		f.write(out)
		f.free()
		return nil, nil
	}
	if _, old := f.oldFormat(); old {
		c.Quota.Finish()
		return f, nil // keep conversion off the connection's reader goroutine
	}
	f.readLocal()
	c.Quota.Finish()
	if !f.remote && !f.doubtful && !f.lacking && f.enough(time.Now()) {
		f.write(out)
		f.free()
		return nil, nil
	}
	f.release()
	return f, nil
}

// prepare resolves the request's session, limits and partitions.
func (f *fetching) prepare() {
	req := &f.req
	if req.IsolationLevel < 0 || req.IsolationLevel > 1 {
		f.code = codeInvalidRequest
		return
	}
	replica := cluster.BrokerID(req.ReplicaID)
	if req.Version >= 15 {
		replica = cluster.BrokerID(req.ReplicaState.ID)
	}
	if f.follower = replica >= 0; f.follower {
		f.denied = !f.h.rights(f.call).May(access.ClusterAction, access.Cluster, access.ClusterName)
	}
	if f.code = f.openSession(); f.code != codeNone {
		return
	}
	f.maxBytes = max(int(req.MaxBytes), 0)
	if most := int(f.h.cfg.Broker.FetchMaxBytes); most > 0 {
		f.maxBytes = min(f.maxBytes, most)
	}
	f.maxBytes = f.call.Quota.FetchMax(f.maxBytes)
	f.minBytes = min(int(req.MinBytes), f.maxBytes)
	f.deadline = time.Now().Add(time.Duration(max(req.MaxWaitMillis, 0)) * time.Millisecond)
	if f.session.incremental {
		f.session.turn.Parts(f.reserve, func(p *fetchsession.Part) { f.addCached(p, replica) })
		return
	}
	f.reserve(requested(req))
	for i := range req.Topics {
		topic, code := f.topic(req.Version >= 13, req.Topics[i].Topic, req.Topics[i].TopicID)
		for j := range req.Topics[i].Partitions {
			ask := f.ask(&req.Topics[i], &req.Topics[i].Partitions[j])
			f.add(&ask, replica, topic, code)
		}
	}
}

// topic finds a topic that the caller may read.
func (f *fetching) topic(byID bool, name string, id [16]byte) (*image.Topic, int16) {
	switch {
	case f.denied:
		return nil, codeTopicAuthorizationFailed
	case f.follower:
		return topicFor(f.img, byID, name, id)
	}
	return f.h.permittedTopic(f.call, access.Read, f.img, byID, name, id)
}

// reserve empties parts and makes room for n partitions.
func (f *fetching) reserve(n int) { f.parts = slices.Grow(f.parts[:0], n) }

// requested counts the partitions that a request names.
func requested(req *kmsg.FetchRequest) int {
	n := 0
	for i := range req.Topics {
		n += len(req.Topics[i].Partitions)
	}
	return n
}

func (f *fetching) ask(t *kmsg.FetchRequestTopic, p *kmsg.FetchRequestTopicPartition) fetchsession.Ask {
	a := fetchsession.Ask{
		Key: fetchsession.Key{Name: t.Topic, Partition: p.Partition}, Offset: cluster.Offset(p.FetchOffset), MaxBytes: p.PartitionMaxBytes,
		CurrentLeaderEpoch: cluster.LeaderEpoch(p.CurrentLeaderEpoch), LastFetchedEpoch: cluster.LeaderEpoch(p.LastFetchedEpoch),
	}
	if f.req.Version >= 13 {
		a.ID, a.Name = cluster.TopicID(t.TopicID), ""
	}
	return a
}

func (f *fetching) add(a *fetchsession.Ask, replica cluster.BrokerID, topic *image.Topic, code int16) {
	f.parts = append(f.parts, fetchPart{key: a.Key, maxBytes: max(int(a.MaxBytes), 0), code: code, read: partition.ReadRequest{
		Offset: a.Offset, ReadCommitted: f.req.IsolationLevel == 1, CurrentLeaderEpoch: a.CurrentLeaderEpoch,
		LastFetchedEpoch: a.LastFetchedEpoch, Replica: cluster.NoBroker, AnyReplica: f.req.Version >= 11 || replica == debuggingReplica,
	}})
	if code == codeNone {
		f.find(&f.parts[len(f.parts)-1], topic, replica)
	}
}

func (f *fetching) find(p *fetchPart, topic *image.Topic, replica cluster.BrokerID) {
	index := p.key.Partition
	if p.partition, p.code = f.h.replica(topic, index); p.code == codeUnknownTopicOrPartition {
		return
	}
	p.topic, p.image = topic, topic.Partitions[index]
	if p.code == codeNone && replica >= 0 {
		p.code = codeForFollower(p.image, replica)
	}
	if p.code == codeNone && replica != debuggingReplica && f.h.leftBehind(p.image) {
		p.code = codeNotLeaderOrFollower
	}
	if p.code == codeNone && replica != debuggingReplica {
		steerFetch(f, p)
	}
	f.failed = f.failed || p.code != codeNone
}

// readLocal reads every partition in order within the response's byte budget. It reserves
// budget for the partitions that need a remote read.
func (f *fetching) readLocal() { f.readParts(true) }

func (f *fetching) readParts(reserveRemote bool) {
	f.bytes, f.remote = 0, false
	budget, first := f.maxBytes, true
	for i := range f.parts {
		p := &f.parts[i]
		if p.partition == nil || p.code != codeNone {
			continue
		}
		if f.h.outdated(p.image) || f.h.floorInDoubt(f.img, p.topic, p.image) {
			p.code, f.failed = codeNotLeaderOrFollower, true
			continue
		}
		// Before version 3 a request has no limit but those of its partitions.
		p.read.MaxBytes, p.read.MinOneBatch = min(p.maxBytes, budget), first || f.req.Version < 3
		res, err := readPart(f, p)
		if err != nil {
			p.code = f.codeOfRead(p, err)
			f.failed = true
			continue
		}
		p.result, p.known = res, true
		switch {
		case res.Diverging != nil:
			f.doubt(p)
		case f.redirects(p):
		case res.Remote && reserveRemote:
			f.remote = true
			budget, first = budget-p.read.MaxBytes, false
		case res.Bytes > 0:
			budget, first = max(budget-res.Bytes, 0), false
			f.bytes += res.Bytes
		}
	}
}

func (f *fetching) codeOfRead(p *fetchPart, err error) int16 {
	code := codeOf(err)
	if errors.Is(err, partition.ErrPastEnd) {
		f.doubt(p)
	}
	if code == codeUnknownServerError {
		f.h.cfg.Logger.Error("fetch failed", "error", err)
	}
	return code
}

// enough reports whether the fetch can be answered now.
func (f *fetching) enough(now time.Time) bool {
	if f.bytes >= f.minBytes || f.failed || !now.Before(f.deadline) {
		return true
	}
	for i := range f.parts {
		if p := &f.parts[i]; p.result.Diverging != nil || p.redirect != nil {
			return true
		}
	}
	return !f.waits()
}

// waits reports whether any partition could still yield data.
func (f *fetching) waits() bool {
	for i := range f.parts {
		if p := &f.parts[i]; p.partition != nil && p.code == codeNone {
			return true
		}
	}
	return false
}

// release releases the regions read so far, before another attempt.
func (f *fetching) release() {
	for i := range f.parts {
		f.parts[i].result.Release()
	}
	f.bytes = 0
}

// Complete waits until there is enough data or the client's maximum wait ends.
func (f *fetching) Complete(ctx context.Context, out *wire.Out) error {
	defer f.free()
	waiter := partition.NewWaiter()
	for i := range f.parts {
		if p := f.parts[i].partition; p != nil {
			p.AddWaiter(waiter)
			defer p.RemoveWaiter(waiter)
		}
	}
	timer := time.NewTimer(time.Until(f.deadline))
	defer timer.Stop()
	for {
		span := f.call.Quota.Work()
		f.readLocal()
		span.End()
		var turnBegun <-chan struct{}
		if f.remote && !f.failed {
			turnBegun = f.readRemoteWithinLimit(ctx)
		}
		if _, old := f.oldFormat(); old {
			f.downgrade(ctx)
		}
		if f.lacking {
			askRange(ctx, f)
		}
		if f.doubtful {
			f.confirmRange(ctx)
		}
		if ctx.Err() != nil {
			f.release()
			return ctx.Err()
		}
		if f.enough(time.Now()) {
			break
		}
		f.release()
		select {
		case <-waiter.C:
		case <-turnBegun:
		case <-timer.C:
			f.deadline = time.Time{} // answer with the data at hand
		case <-f.call.Draining:
			f.deadline = time.Time{}
		case <-ctx.Done():
			return ctx.Err()
		}
	}
	defer f.call.Quota.Work().End()
	f.settleRemote()
	f.dropRevoked()
	f.write(out)
	return nil
}

// dropRevoked checks Read on each partition's topic again, if the ACLs changed during the wait.
// It runs after the last read, so the response has no record from after a revocation.
func (f *fetching) dropRevoked() {
	if f.h.cfg.Authorizer == nil || f.h.cfg.Cluster.Image().Access().ACLs == f.img.Access().ACLs {
		return
	}
	rights := f.h.rights(f.call)
	for i := range f.parts {
		if p := &f.parts[i]; p.code == codeNone && !rights.May(access.Read, access.Topic, p.topic.Name) {
			f.bytes -= p.result.Bytes
			p.result.Release()
			p.result, p.redirect, p.code = partition.ReadResult{}, nil, codeTopicAuthorizationFailed
		}
	}
}

// Abandon frees the fetch. A queued fetch holds no regions.
func (f *fetching) Abandon() { f.free() }

// readRemote reads all partitions in the remote tier in parallel, within the budget that
// readLocal reserved. It returns when all are done or remoteTimeout has passed.
func (f *fetching) readRemote(parent context.Context) {
	ctx, cancel := context.WithCancel(parent)
	defer cancel()
	type answer struct {
		part   int
		result partition.ReadResult
		err    error
	}
	pending := 0
	answers := make(chan answer, len(f.parts))
	for i := range f.parts {
		p := &f.parts[i]
		if !p.readsRemote() {
			continue
		}
		pending++
		go func(p *fetchPart, read partition.ReadRequest) {
			result, err := p.partition.ReadRemote(ctx, read)
			answers <- answer{i, result, err}
		}(p, p.read)
	}
	over := time.NewTimer(f.timeForRemote())
	defer over.Stop()
	for pending > 0 {
		select {
		case a := <-answers:
			pending--
			f.takeRemote(&f.parts[a.part], a.result, a.err)
			if f.bytes >= f.minBytes && pending > 0 && ctx.Err() == nil {
				over.Reset(min(remoteGrace, f.timeForRemote()))
			}
		case <-over.C:
			cancel()
		}
	}
	f.trim()
	if f.bytes == 0 && !f.failed && parent.Err() == nil {
		f.rereadLocal()
	}
}

// timeForRemote is how long the remote tier may take.
func (f *fetching) timeForRemote() time.Duration {
	left := max(time.Until(f.deadline), 0)
	if f.bytes >= f.minBytes {
		return min(left, remoteGrace)
	}
	// A client that does not wait still gets what is in the cache.
	return max(left, remoteGrace)
}

// takeRemote merges a remote result. A read that timed out leaves the partition
// empty and continues to fill the cache.
func (f *fetching) takeRemote(p *fetchPart, result partition.ReadResult, err error) {
	switch {
	case err == nil:
		p.result = result
		f.bytes += result.Bytes
	case errors.Is(err, partition.ErrRemoteTimeout), errors.Is(err, context.Canceled), errors.Is(err, context.DeadlineExceeded):
	default:
		p.code = f.codeOfRead(p, err)
		f.failed = true
	}
}

// trim drops results that exceed the response limit. This is needed when the
// first batch was larger than its reserved budget (A3).
func (f *fetching) trim() {
	total := 0
	for i := range f.parts {
		r := &f.parts[i].result
		if r.Bytes == 0 {
			continue
		}
		if total > 0 && total+r.Bytes > f.maxBytes {
			f.bytes -= r.Bytes
			r.Release()
			r.Bytes, r.Aborted = 0, nil
			continue
		}
		total += r.Bytes
	}
}

// rereadLocal rereads the local partitions after earlier remote ones returned nothing.
// Otherwise a slow store could starve an oversized local batch.
func (f *fetching) rereadLocal() {
	for i := range f.parts {
		p := &f.parts[i]
		if p.partition == nil || p.code != codeNone || p.redirect != nil || p.result.Remote || p.read.MinOneBatch {
			continue
		}
		p.read.MaxBytes, p.read.MinOneBatch = min(p.maxBytes, f.maxBytes-f.bytes), f.bytes == 0
		res, err := readPart(f, p)
		if err != nil {
			p.code = f.codeOfRead(p, err)
			f.failed = true
			continue
		}
		p.result.Release()
		p.result = res
		if f.bytes += res.Bytes; f.bytes >= f.maxBytes {
			return
		}
	}
}
