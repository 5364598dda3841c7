package api_test

import (
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kmsg"

	"strandline/broker/api"
	"strandline/broker/partition"
	"strandline/broker/quota"
	"strandline/broker/security/authorizer"
	"strandline/broker/storage/producerstate"
	"strandline/broker/storage/recordbatch"
	"strandline/broker/wire"
	"strandline/integration/kit/memnet"
	"strandline/internal/cluster"
	"strandline/internal/ratelimit"
	"strandline/metadata/access"
	"strandline/metadata/command"
	"strandline/metadata/config"
	"strandline/metadata/image"
)

const quietWait = 500 * time.Millisecond

// quietSession is a consumer of the three partitions of topic t, on a fake clock. It is also the broker's lease.
type quietSession struct {
	*kit
	api.Leadership
	id          cluster.TopicID
	conn        *api.Conn
	req         *kmsg.FetchRequest // the next request
	resp        kmsg.FetchResponse // the last response
	took        time.Duration
	reads       [3]int // by partition, in the last fetch
	leaseLost   atomic.Bool
	remoteLimit ratelimit.Limiter
}

func (s *quietSession) LeaderMayBeStale(*image.Partition) bool { return s.leaseLost.Load() }
func (s *quietSession) AwaitRole(cluster.TopicPartition) bool  { return false }

func (s *quietSession) SinceLeaseExpiry() time.Duration {
	if s.leaseLost.Load() {
		return time.Second
	}
	return -time.Second
}

type readCounter struct {
	api.Partition
	reads *int
}

func (r readCounter) Read(req partition.ReadRequest) (partition.ReadResult, error) {
	*r.reads++
	return r.Partition.Read(req)
}

// withQuietSession starts a test once the consumer has read the one record of each partition.
func withQuietSession(t *testing.T, test func(*testing.T, *quietSession)) {
	synctest.Test(t, func(t *testing.T) {
		s := &quietSession{conn: &api.Conn{Principal: api.Anonymous, Listener: "PLAINTEXT", Remote: "10.0.0.1:1"}}
		s.kit = newKitOn(t, memnet.New().Host("broker"), nil, func(c *api.Config) {
			c.Leadership, c.RemoteFetchLimit = s, &s.remoteLimit
			c.Authorizer = authorizer.New(config.Broker{Authorizer: true},
				func() access.Table[access.ACL] { return s.Image().Access().ACLs }, nil)
			c.Authorizer.MarkLoaded()
		})
		s.change(command.FeatureSet{Name: image.VersionFeature, Level: command.Level})
		s.setRight(access.Allow, "10.0.0.1")
		s.id = s.topic("t", 3)
		for tp, p := range s.hosted {
			s.hosted[tp] = readCounter{p, &s.reads[tp.Partition]}
			s.write(tp.Partition)
		}
		s.req = fetchRequest("t", s.id, 1, 1, 1)
		s.req.Version, s.req.SessionEpoch, s.req.IsolationLevel = 12, 0, 1
		s.req.MaxWaitMillis = int32(quietWait.Milliseconds())
		require.Equal(t, "0: 0 1 2", s.fetch())
		s.settle()
		test(t, s)
	})
}

func (s *quietSession) change(r command.Record) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.apply(r)
}

func (s *quietSession) setRight(permission access.Permission, host string) {
	s.change(command.AccessChanged{Rows: []access.Row{access.ACL{
		Resource:   access.Topic,
		Pattern:    access.Literal,
		Name:       "t",
		Principal:  api.Anonymous,
		Host:       host,
		Operation:  access.Read,
		Permission: permission,
	}.Row()}})
}

func (s *quietSession) write(index int32) {
	_, _, err := s.real[index].Append(partition.AppendRequest{Records: batch(now(), "v"), RequiredAcks: 1})
	require.NoError(s.t, err)
}

func (s *quietSession) seek(index int32, offset int64) {
	topic := fetchRequest("t", s.id, offset).Topics[0]
	topic.Partitions[0].Partition = index
	s.req.Topics = append(s.req.Topics, topic)
}

// fetch sends the next request. It calls each of meanwhile when the fetch waits.
func (s *quietSession) fetch(meanwhile ...func()) string {
	s.t.Helper()
	began := time.Now()
	s.reads = [3]int{}
	out := wire.NewSender(nil, wire.NewDiskReadLimiter(nil, nil), &wire.Stats{}, &atomic.Uint64{}).NewOut()
	defer out.Free()
	request := wire.Request{Key: wire.KeyFetch, Version: s.req.Version, Body: s.req.AppendTo(nil)}
	deferred, err := s.handler.Serve(s.t.Context(), s.conn, &request, out)
	require.NoError(s.t, err)
	if deferred != nil {
		done := make(chan error, 1)
		go func() { done <- deferred.Complete(s.t.Context(), out) }()
		for _, event := range meanwhile {
			synctest.Wait()
			event()
		}
		require.NoError(s.t, <-done)
	}
	s.took = time.Since(began)
	s.resp = kmsg.FetchResponse{Version: s.req.Version}
	require.NoError(s.t, s.resp.ReadFrom(out.Buf[9:]))
	s.req.SessionID, s.req.Topics = s.resp.SessionID, nil
	s.req.SessionEpoch++
	return inAnswer(&s.resp)
}

// settle requires that every partition is quiet after one more fetch.
func (s *quietSession) settle() {
	s.t.Helper()
	s.fetch()
	require.Equal(s.t, "0:", s.fetch())
	require.Zero(s.t, s.reads)
	require.Equal(s.t, quietWait, s.took)
}

func TestQuietPartitionsAreNotRead(t *testing.T) {
	withQuietSession(t, func(t *testing.T, s *quietSession) {
		for n := range int64(3) {
			s.change(command.ProducerIDsAllocated{Next: cluster.ProducerID(n)})
			require.Equal(t, "0: 1(data)", s.fetch(func() { s.write(1) }))
			require.Zero(t, s.took)
			require.Zero(t, s.reads[0]+s.reads[2])
			s.seek(1, n+2)
		}
		s.settle()
		s.req.MinBytes = int32(3 * len(batch(0, "v")))
		require.Equal(t, "0: 2(data) 0(data)", s.fetch(func() { s.write(2) }, func() { s.write(0) }, func() { s.write(2) }))
		require.Zero(t, s.took)
	})
}

func TestAQuietPartitionReportsChanges(t *testing.T) {
	for name, c := range map[string]struct {
		event func(*quietSession)
		want  string
		wakes bool
	}{
		"new leader": {want: "0: 1(error 6)", wakes: true, event: func(s *quietSession) { s.real[1].Resign() }},
		"failed disk": {want: "0: 1(error 56)", wakes: true, event: func(s *quietSession) {
			s.real[1].TakeOffline(partition.ErrStorage)
		}},
		"lost lease": {want: "0: 0(error 6) 1(error 6) 2(error 6)", event: func(s *quietSession) {
			s.leaseLost.Store(true)
		}},
		"revoked right": {want: "0: 0(error 29) 1(error 29) 2(error 29)", event: func(s *quietSession) {
			s.setRight(access.Deny, access.Wildcard)
			s.write(1)
		}},
		"moved log start": {want: "0: 1", event: func(s *quietSession) {
			_, err := s.real[1].DeleteRecords(s.t.Context(), 1)
			require.NoError(s.t, err)
		}},
	} {
		t.Run(name, func(t *testing.T) {
			withQuietSession(t, func(t *testing.T, s *quietSession) {
				c.event(s)
				require.Equal(t, c.want, s.fetch(), "between fetches")
			})
			withQuietSession(t, func(t *testing.T, s *quietSession) {
				require.Equal(t, c.want, s.fetch(func() { c.event(s) }), "during a fetch")
				if c.wakes {
					require.Zero(t, s.took)
				}
			})
		})
	}
}

// A hung disk keeps the replica from changing its role.
func TestAQuietPartitionReportsALeaderThatOnlyTheMetadataKnows(t *testing.T) {
	withQuietSession(t, func(t *testing.T, s *quietSession) {
		s.change(command.PartitionsChanged{Topic: s.id, Changes: []command.PartitionChange{{
			Partition:      1,
			PartitionEpoch: 1,
			Leader:         self + 1,
			LeaderEpoch:    1,
			ISR:            []cluster.BrokerID{self + 1},
			Layout: &command.Layout{
				Replicas: []cluster.BrokerID{self, self + 1},
				Dirs:     make([]cluster.DirectoryID, 2),
				MinISR:   1,
			},
		}}})
		require.Equal(t, "0: 1(error 6)", s.fetch())
		require.Equal(t, "0: 1(error 6)", s.fetch(), "an error is repeated")
	})
}

func TestAQuietPartitionChecksTheRightsOfANewConnection(t *testing.T) {
	withQuietSession(t, func(t *testing.T, s *quietSession) {
		s.conn = &api.Conn{Principal: api.Anonymous, Listener: "PLAINTEXT", Remote: "10.0.0.2:1"}
		require.Equal(t, "0: 0(error 29) 1(error 29) 2(error 29)", s.fetch(func() { s.write(1) }))
	})
}

func TestAQuietPartitionReportsADecidedTransaction(t *testing.T) {
	for _, commit := range []bool{true, false} {
		withQuietSession(t, func(t *testing.T, s *quietSession) {
			guard, err := s.real[1].BeginVerification(producerstate.TxnWrite{ProducerID: 7})
			require.NoError(t, err)
			b := recordbatch.NewBuilder(recordbatch.Options{Transactional: true, Producer: &recordbatch.Producer{ID: 7}})
			b.Add(now(), nil, nil)
			_, _, err = s.real[1].Append(partition.AppendRequest{Records: b.Build(), Guard: guard, RequiredAcks: -1})
			require.NoError(t, err)
			s.settle()
			s.req.IsolationLevel = 0
			require.Equal(t, "0: 1(data)", s.fetch(), "the isolation level belongs to the request")
			s.req.IsolationLevel = 1
			s.settle()
			require.Equal(t, "0: 1(data)", s.fetch(func() {
				_, err := s.real[1].AppendMarker(partition.Marker{ProducerID: 7, Commit: commit})
				require.NoError(t, err)
			}))
			require.Zero(t, s.took)
			require.Equal(t, commit, len(s.resp.Topics[0].Partitions[0].AbortedTransactions) == 0)
		})
	}
}

func TestASeekQueuesAQuietPartition(t *testing.T) {
	withQuietSession(t, func(t *testing.T, s *quietSession) {
		s.seek(0, 0)
		s.seek(2, 9)
		require.Equal(t, "0: 0(data) 2(error 1)", s.fetch())
	})
}

func TestAPartitionStaysQueuedDespiteTheByteLimit(t *testing.T) {
	withQuietSession(t, func(t *testing.T, s *quietSession) {
		s.req.MaxBytes = 1
		for index := range int32(3) {
			s.write(index)
		}
		for index, want := range []string{"0: 0(data) 1 2", "0: 1(data)", "0: 2(data)"} {
			require.Equal(t, want, s.fetch())
			s.seek(int32(index), 2)
		}
		s.settle()
	})
}

func TestAPartitionStaysQueuedDespiteAQuota(t *testing.T) {
	withQuietSession(t, func(t *testing.T, s *quietSession) {
		limit := access.Quota{Entity: access.Entity{User: access.DefaultName}, Key: access.ConsumerByteRate, Value: 100}
		s.change(command.AccessChanged{Rows: []access.Row{limit.Row()}})
		quotas := quota.New(quota.Config{Window: config.QuotaWindow{Samples: 11, Sample: time.Second}})
		quotas.Update(s.Image().Access)
		s.conn.Quota = quotas.Open(nil)
		defer s.conn.Quota.Close()
		require.NoError(t, s.conn.Quota.Begin(quota.Request{Principal: api.Anonymous}))
		require.True(t, s.conn.Quota.ChargeFetch(2000))
		s.write(1)
		require.Equal(t, "0:", s.fetch())
		require.Positive(t, s.resp.ThrottleMillis)
		<-time.After(time.Minute)
		require.Equal(t, "0: 1(data)", s.fetch())
	})
}

func TestAPartitionStaysQueuedDespiteRemoteReads(t *testing.T) {
	withQuietSession(t, func(t *testing.T, s *quietSession) {
		tiered := newDouble(s.kit, 3, 1000)
		tiered.remote = true
		s.hosted[cluster.TopicPartition{Topic: s.id, Partition: 1}] = tiered
		s.remoteLimit.SetRate(10)
		s.seek(1, 0)
		require.Equal(t, "0: 1", s.fetch())
		require.Equal(t, "0:", s.fetch(), "the store is slow")
		close(tiered.fill)
		require.Equal(t, "0: 1(data)", s.fetch())
		s.seek(1, 1)
		require.Equal(t, "0:", s.fetch(), "the rate is used up")
		<-time.After(time.Hour)
		require.Equal(t, "0: 1(data)", s.fetch())
	})
}
