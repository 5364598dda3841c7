package partition

import (
	"context"
	"sync/atomic"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"strandline/broker/storage/recordbatch"
	"strandline/internal/cluster"
	"strandline/internal/disk/disktest"
	"strandline/metadata/config"
)

// firstTime returns a hook that runs fn once. fn may reach the hook again.
func firstTime(fn func()) func() {
	var ran atomic.Bool
	return func() {
		if !ran.Swap(true) {
			fn()
		}
	}
}

// beforeWriteLock runs fn inside the next append, after its first checks and before it takes writeMu.
func (f *fixture) beforeWriteLock(fn func()) {
	hook := firstTime(fn)
	f.p.cfg.Now = func() time.Time { // the validation of the batch reads the clock
		hook()
		return f.now
	}
}

// beforeDiskChange runs fn before the next change of the disk.
func (f *fixture) beforeDiskChange(fn func()) {
	hook := firstTime(fn)
	f.fs.SetInjector(func(op disktest.Op) error {
		if op.Kind.Mutates() {
			hook()
		}
		return nil
	})
}

// hookedRemote lets a test act in the middle of a call that asks the tier.
type hookedRemote struct {
	*fakeRemote
	onFloor, onState func()
	onRead           func(RemoteRead)
	repairing        bool
}

func (f *fixture) hookRemote() *hookedRemote {
	f.p.flushers.Wait()
	r := &hookedRemote{fakeRemote: f.remote, onFloor: func() {}, onState: func() {}, onRead: func(RemoteRead) {}}
	f.p.cfg.Remote = r
	return r
}

func (r *hookedRemote) Floor(tp cluster.TopicPartition) cluster.Offset {
	r.onFloor()
	return r.fakeRemote.Floor(tp)
}

// State calls its hook after it has taken the answer.
func (r *hookedRemote) State(ctx context.Context, tp cluster.TopicPartition) (RemoteState, error) {
	defer r.onState()
	return r.fakeRemote.State(ctx, tp)
}

func (r *hookedRemote) Read(ctx context.Context, tp cluster.TopicPartition, read RemoteRead) (RemoteSlice, error) {
	r.onRead(read)
	return r.fakeRemote.Read(ctx, tp, read)
}

func (r *hookedRemote) Repairing(cluster.TopicPartition, cluster.Offset, cluster.Offset) bool {
	return r.repairing
}

// persistFunc is a LogStartCheckpoint.
type persistFunc func(cluster.Offset) error

func (p persistFunc) Persist(_ context.Context, _ cluster.TopicPartition, o cluster.Offset) error {
	return p(o)
}

// ofThree is a leadership of this replica over the brokers 1, 2 and 3.
func ofThree(epoch cluster.LeaderEpoch, isr ...cluster.BrokerID) Leadership {
	return Leadership{Leader: self, LeaderEpoch: epoch, Replicas: []cluster.BrokerID{self, 2, 3}, ISR: isr}
}

func (f *fixture) take(l Leadership) {
	f.t.Helper()
	require.NoError(f.t, become(f.t.Context(), f.p, l))
}

// submit appends a batch with acks=all, and does not wait.
func (f *fixture) submit(b []byte) *PendingAck {
	f.t.Helper()
	_, ack, err := f.p.Append(AppendRequest{Records: b, CurrentLeaderEpoch: cluster.NoLeaderEpoch, RequiredAcks: -1})
	require.NoError(f.t, err)
	return ack
}

// fetchBy is the request of a follower whose log ends at an offset.
func fetchBy(id cluster.BrokerID, offset cluster.Offset) ReadRequest {
	req := consumer(offset)
	req.Replica = id
	return req
}

// serve reads, and releases the bytes.
func (f *fixture) serve(req ReadRequest) ReadResult {
	f.t.Helper()
	r, err := f.read(req)
	require.NoError(f.t, err)
	r.Release()
	return r
}

// stored makes a batch as a leader has stored it.
func (f *fixture) stored(
	base cluster.Offset, epoch cluster.LeaderEpoch, n int, options ...func(*recordbatch.Options),
) recordbatch.Batch {
	b := f.batch(n, options...)
	b.SetBaseOffset(base)
	b.SetPartitionLeaderEpoch(epoch)
	return b
}

// storedMarker makes producer 0's abort marker as a leader has stored it.
func storedMarker(offset cluster.Offset, epoch cluster.LeaderEpoch) recordbatch.Batch {
	b := recordbatch.Batch(Marker{}.Request(0).Records)
	b.SetBaseOffset(offset)
	b.SetPartitionLeaderEpoch(epoch)
	return b
}

// receive gives a follower the answer to its next fetch, and waits for the work that this starts.
func (f *fixture) receive(answer Fetched) {
	f.t.Helper()
	answer.LeaderEpoch = f.p.Role().LeaderEpoch
	answer.Offset = f.p.LogEndOffset()
	require.NoError(f.t, f.p.AppendFetched(answer))
	f.p.flushers.Wait()
}

// followerWith returns a follower in epoch 1 with n committed batches of one record.
func followerWith(t *testing.T, settings config.Topic, n cluster.Offset) *fixture {
	f := newFixture(t, settings)
	require.NoError(t, f.ledBy(2, 1))
	for offset := range n {
		f.receive(Fetched{Records: f.stored(offset, 1, 1), HighWatermark: offset + 1})
	}
	return f
}

// cutAt truncates a follower's log within its present leader epoch.
func (f *fixture) cutAt(end cluster.Offset) error {
	epoch := f.p.Role().LeaderEpoch
	return f.p.TruncateToLeader(epoch, Divergence{LeaderEpoch: epoch, EndOffset: end})
}

// sealUnsynced seals the active segment behind the partition's back, so that no flusher starts.
func (f *fixture) sealUnsynced() {
	_, err := f.config.Log.Roll()
	require.NoError(f.t, err)
}

func errOf[T any](_ T, err error) error { return err }

func errOfPair[A, B any](_ A, _ B, err error) error { return err }

func tieredSettings() config.Topic {
	settings := testSettings()
	settings.Tiered = true
	return settings
}
