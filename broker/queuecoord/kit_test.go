package queuecoord

import (
	"context"
	"fmt"
	"log/slog"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"

	"strandline/broker/group"
	"strandline/broker/partition"
	"strandline/broker/queue"
	"strandline/broker/storage/locallog"
	"strandline/broker/storage/recordbatch"
	"strandline/internal/cluster"
	"strandline/internal/disk"
	"strandline/internal/disk/disktest"
	"strandline/internal/expiry/expirytest"
	"strandline/internal/peer"
	"strandline/metadata/command"
	"strandline/metadata/config"
	"strandline/metadata/image"
)

const self = cluster.BrokerID(1)

var alone = []cluster.BrokerID{self}

// kit is Queues on one broker with real partitions. It stands in for the metadata, and for the
// coordinator of one queue: that of the group "g" in the topic "jobs".
type kit struct {
	*testing.T
	q        *Queues
	jobs     *replica
	img      atomic.Pointer[image.Image]
	follow   func(*image.Image, *image.Delta)
	replicas sync.Map
	quota    byteQuota

	mu       sync.Mutex
	stored   group.Queue // a StateEpoch of 0 means deleted
	settings group.ShareSettings
	outage   error
}

// byteQuota counts the charged bytes, and refuses those beyond its limit, if it has one.
type byteQuota struct{ used, limit int }

func (q *byteQuota) ChargeFetch(bytes int) bool {
	if q.limit > 0 && q.used+bytes > q.limit {
		return false
	}
	q.used += bytes
	return true
}

func (q *byteQuota) ExtendFetch(bytes int) bool { return q.ChargeFetch(bytes) }
func (q *byteQuota) RefundFetch(bytes int)      { q.used -= bytes }

// replica is a partition that can fail the reads below an offset, and the appends above a size.
type replica struct {
	*partition.Partition
	unreadable, refusesAbove atomic.Int64
}

func (r *replica) Append(req partition.AppendRequest) (partition.AppendResult, *partition.PendingAck, error) {
	if most := r.refusesAbove.Load(); most > 0 && int64(len(req.Records)) > most {
		return partition.AppendResult{}, nil, partition.ErrMessageTooLarge
	}
	return r.Partition.Append(req)
}

func (r *replica) Read(req partition.ReadRequest) (partition.ReadResult, error) {
	if int64(req.Offset) < r.unreadable.Load() {
		return partition.ReadResult{}, partition.ErrRemote
	}
	return r.Partition.Read(req)
}

// bubble runs a test on a fake clock. The configs are those of "jobs".
func bubble(t *testing.T, test func(k *kit), configs ...string) {
	synctest.Test(t, func(t *testing.T) {
		k := &kit{T: t, follow: func(*image.Image, *image.Delta) {}, stored: group.Queue{StateEpoch: 1}}
		k.settings = group.ShareSettings{
			LockDuration:    time.Hour,
			DeliveryLimit:   5,
			MaxRecordLocks:  100,
			DeadLetterTopic: "dlq",
			DeadLetterCopy:  true,
		}
		k.img.Store(image.Empty())
		k.apply(command.ControllerStarted{Node: self}, command.ClusterCreated{ClusterID: "c"})
		k.apply(image.Empty().BaseLevelRecords()...)
		k.create("groups")
		k.jobs = k.create("jobs", configs...)
		k.q = New(Config{
			Expiry:      expirytest.Clock(time.Now),
			Self:        self,
			Watch:       k,
			Groups:      k,
			GroupsTopic: "groups",
			SessionsMax: 8,
			Mesh:        peer.New(nil, peer.Identity{}),
			Replica: func(tp cluster.TopicPartition) (Replica, error) {
				r, _ := k.replicas.Load(tp)
				return r.(*replica), nil
			},
			TopicSettings: func(_ *image.Image, t *image.Topic) config.Topic {
				return config.EffectiveTopic(config.Layers{Topic: t.Configs})
			},
			Leads:    func(cluster.TopicPartition) bool { return true },
			LimitHit: func(string) {},
			Logger:   slog.New(slog.DiscardHandler),
		})
		defer k.q.Close()
		synctest.Wait()
		test(k)
	})
}

func (k *kit) Image() *image.Image { return k.img.Load() }

func (k *kit) Subscribe(fn func(*image.Image, *image.Delta)) func() {
	k.follow = fn
	return func() {}
}

func (k *kit) apply(records ...command.Record) {
	old := k.Image()
	img, d, err := old.Apply(image.Position{Index: old.Index() + 1, Term: 1}, command.Command{
		Level:           old.Level(),
		ControllerEpoch: 1,
		Sequence:        old.Index(),
		Records:         records,
	})
	require.NoError(k, err)
	k.img.Store(img)
	k.follow(img, d)
}

// create makes a topic with one partition, which takes dead letters.
func (k *kit) create(name string, configs ...string) *replica {
	tp := cluster.TopicPartition{Topic: cluster.NewTopicID()}
	own := map[string]string{deadLetterEnableKey: "true"}
	fs := disktest.NewCrash(1)
	for _, c := range configs {
		key, value, _ := strings.Cut(c, "=")
		own[key] = value
	}
	settings := config.EffectiveTopic(config.Layers{Topic: own})
	require.NoError(k, disk.EnsureDir(fs, "/log"))
	log, err := locallog.Open(locallog.Config{
		FS:        fs,
		Dir:       "/log",
		Partition: name,
		Settings:  partition.LogSettings(settings),
		LogStart:  cluster.NoOffset,
	})
	require.NoError(k, err)
	r := &replica{
		Partition: partition.New(partition.Config{
			TopicPartition: tp,
			Topic:          name,
			Self:           self,
			Settings:       settings,
			Log:            log,
			HighWatermark:  cluster.NoOffset,
		}),
	}
	k.Cleanup(func() { require.NoError(k, r.Close(false)) })
	k.lead(r, 0)
	k.replicas.Store(tp, r)
	k.apply(command.TopicCreated{ID: tp.Topic, Name: name, Partitions: 1, Configs: own}, command.PartitionsAdded{
		Topic: tp.Topic,
		Total: 1,
		Partitions: []command.NewPartition{{
			Leader:   self,
			Replicas: alone,
			ISR:      alone,
			Dirs:     make([]cluster.DirectoryID, 1),
		}},
	})
	return r
}

func (k *kit) lead(r *replica, epoch cluster.LeaderEpoch) {
	_, err := r.BeginRole(partition.Leadership{
		Leader:         self,
		LeaderEpoch:    epoch,
		PartitionEpoch: cluster.PartitionEpoch(epoch),
		Replicas:       alone,
		ISR:            alone,
	})
	require.NoError(k, err)
}

// elect begins leader epoch 1 of "jobs".
func (k *kit) elect() {
	k.lead(k.jobs, 1)
	k.apply(command.PartitionsChanged{
		Topic:   k.key().Topic,
		Changes: []command.PartitionChange{{PartitionEpoch: 1, Leader: self, LeaderEpoch: 1, ISR: alone}},
	})
}

func (k *kit) key() group.QueueKey { return queueKeyOf("g", k.jobs.TopicPartition()) }

func (k *kit) locked(change func()) {
	k.mu.Lock()
	defer k.mu.Unlock()
	change()
}

// refusal is the coordinator's answer to a call in a state epoch, with k.mu held.
func (k *kit) refusal(stateEpoch int64) error {
	switch {
	case k.stored.StateEpoch == 0:
		return group.ErrQueueNotFound
	case stateEpoch != 0 && stateEpoch != k.stored.StateEpoch:
		return group.ErrQueueFenced
	}
	return k.outage
}

func (k *kit) LoadQueue(_ context.Context, req group.LoadQueueRequest) (q group.Queue, err error) {
	k.locked(func() {
		if err = k.refusal(req.CheckStateEpoch); err == nil {
			k.stored.LeaderEpoch = req.LeaderEpoch
			q = k.stored
		}
	})
	return q, err
}

func (k *kit) SaveQueue(_ context.Context, req group.SaveQueueRequest) (err error) {
	k.locked(func() {
		if err = k.refusal(req.Queue.StateEpoch); err == nil {
			k.stored, k.stored.SavedEpoch = req.Queue, req.Queue.LeaderEpoch
		}
	})
	return err
}

func (k *kit) AllQueues(_ int32, fn func(group.StoredQueue)) (err error) {
	k.locked(func() {
		err = k.outage
		if k.refusal(0) == nil {
			fn(group.StoredQueue{QueueKey: k.key(), Queue: k.stored})
		}
	})
	return err
}

func (k *kit) ShareSettings(string) (s group.ShareSettings) {
	k.locked(func() { s = k.settings })
	return s
}

// settled returns the stored queue once every retry has had its turn.
func (k *kit) settled() (q group.Queue) {
	<-time.After(2 * deadLetterBackoffMax)
	k.locked(func() { q = k.stored })
	return q
}

func batchOf(values ...string) recordbatch.Batch {
	b := recordbatch.NewBuilder(recordbatch.Options{})
	for _, v := range values {
		b.Add(time.Now().UnixMilli(), []byte("k"), []byte(v))
	}
	return b.Build()
}

func (k *kit) write(values ...string) {
	require.NoError(k, k.q.appendDeadLetters(k.Context(), k.jobs.TopicPartition(), batchOf(values...)))
}

// connect returns the context of a new connection.
func (k *kit) connect() context.Context {
	conn, cancel := context.WithCancel(k.Context())
	k.Cleanup(cancel)
	return conn
}

func (k *kit) session(member string) *Session {
	s, err := k.q.OpenSession(k.connect(), "g", member)
	require.NoError(k, err)
	_, err = s.Update([]cluster.TopicPartition{k.jobs.TopicPartition()}, nil)
	require.NoError(k, err)
	return s
}

// fetch returns the error's text, or the acquired ranges as "first-last#count".
func (k *kit) fetch(s *Session) string {
	p := &FetchPartition{TopicPartition: k.jobs.TopicPartition()}
	s.Fetch(k.Context(), &Fetch{
		Parts:    []*FetchPartition{p},
		Want:     FetchLimits{Records: 100, Bytes: 1 << 20, MinOneBatch: true},
		Deadline: time.Now().Add(time.Second),
		Quota:    &k.quota,
		Attempt:  func(try func()) { try() },
	})
	if p.Err != nil {
		return p.Err.Error()
	}
	(&partition.ReadResult{Regions: p.Regions}).Release()
	var ranges []string
	for _, d := range p.Deliveries {
		ranges = append(ranges, fmt.Sprintf("%d-%d#%d", d.First, d.End-1, d.Count))
	}
	return strings.Join(ranges, " ")
}

func (k *kit) acknowledge(s *Session, first, last cluster.Offset, as queue.AckType) error {
	return s.Acknowledge(k.jobs.TopicPartition(),
		[]queue.Ack{{OffsetRange: queue.OffsetRange{First: first, End: last + 1}, Type: as}}, false).Wait(k.Context())
}

func (k *kit) is(want, got any) {
	k.Helper()
	require.EqualValues(k, want, got)
}

func TestNewRefusesAMissingExpiry(t *testing.T) {
	require.PanicsWithValue(t, "queuecoord: Config needs Expiry", func() { New(Config{}) })
}
