package api_test

import (
	"context"
	"encoding/binary"
	"errors"
	"fmt"
	"hash/crc32"
	"strings"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"strandline/broker/api"
	"strandline/broker/bucket/forward"
	"strandline/broker/partition"
	"strandline/broker/security/authorizer"
	"strandline/broker/storage/recordbatch"
	"strandline/broker/wire"
	"strandline/integration/kit/memnet"
	"strandline/internal/cluster"
	"strandline/metadata/access"
	"strandline/metadata/command"
	"strandline/metadata/config"
	"strandline/metadata/image"
)

// sureLeader is the Leadership of a broker that has its roles from a certain time on.
type sureLeader struct {
	api.Leadership
	from     time.Time
	catchUps atomic.Int32
}

func (l *sureLeader) Leads(cluster.TopicPartition) bool             { return !time.Now().Before(l.from) }
func (l *sureLeader) LeadsConfirmed(tp cluster.TopicPartition) bool { return l.Leads(tp) }
func (l *sureLeader) AwaitRole(tp cluster.TopicPartition) bool      { return l.Leads(tp) }
func (l *sureLeader) LeaderMayBeStale(*image.Partition) bool        { return false }
func (l *sureLeader) BlockedByHungDisk(cluster.TopicPartition) bool { return false }
func (l *sureLeader) SinceLeaseExpiry() time.Duration               { return -time.Second }

func (l *sureLeader) ConfirmMetadataCurrent(context.Context) bool {
	l.catchUps.Add(1)
	return true
}

// moved is a broker that has lost partition 0 of topic t, and still leads partition 1. Another kit is the new leader.
// Only the first broker's ACLs allow anything.
type moved struct {
	*kit
	leader             *kit
	roles, leaderRoles sureLeader
	id                 cluster.TopicID
	conn               api.Conn // for requests that bypass the server
	calls              atomic.Int32
	answer             func(context.Context, api.ForwardedRequest) ([]byte, error)
}

func withMovedLeader(t *testing.T, test func(*testing.T, *moved)) {
	synctest.Test(t, func(t *testing.T) {
		m := &moved{id: cluster.NewTopicID(), conn: api.Conn{Principal: api.Anonymous, Remote: "10.0.0.1:1"}}
		start := func(k **kit, roles *sureLeader) {
			*k = newKitOn(t, memnet.New().Host("broker"), legacy, func(c *api.Config) {
				c.Leadership, c.AskLeader = roles, m.askLeader
				c.Authorizer = authorizer.New(config.Broker{Authorizer: true},
					func() access.Table[access.ACL] { return (*k).Image().Access().ACLs }, nil)
				c.Authorizer.MarkLoaded()
			})
			(*k).apply(command.FeatureSet{Name: image.VersionFeature, Level: command.Level})
			(*k).apply(command.TopicCreated{ID: m.id, Name: "t", Partitions: 2},
				command.PartitionsAdded{Topic: m.id, Total: 2, Partitions: alone(2)})
			(*k).host(m.id, "t")
		}
		start(&m.kit, &m.roles)
		start(&m.leader, &m.leaderRoles)
		m.answer = m.leader.handler.AnswerForwarded
		m.setWriteRight(access.Allow)
		m.depose(farLeader)
		test(t, m)
	})
}

func (m *moved) askLeader(ctx context.Context, to cluster.BrokerID, f api.ForwardedRequest) ([]byte, error) {
	m.calls.Add(1)
	if to != farLeader {
		return nil, errors.New("no connection")
	}
	return m.answer(ctx, f)
}

func (m *moved) setWriteRight(permission access.Permission) {
	m.apply(command.AccessChanged{Rows: []access.Row{access.ACL{
		Resource:   access.Topic,
		Pattern:    access.Literal,
		Name:       "t",
		Principal:  api.Anonymous,
		Host:       access.Wildcard,
		Operation:  access.Write,
		Permission: permission,
	}.Row()}})
}

// depose gives partition 0 another leader, or none.
func (k *kit) depose(leader cluster.BrokerID) {
	topic, _ := k.Image().Topic("t")
	both := []cluster.BrokerID{farLeader, self}
	epoch := topic.Partitions[0].LeaderEpoch + 1
	k.apply(command.PartitionsChanged{Topic: topic.ID, Changes: []command.PartitionChange{{
		PartitionEpoch: topic.Partitions[0].PartitionEpoch + 1,
		Leader:         leader,
		LeaderEpoch:    epoch,
		ISR:            both,
	}}})
	k.real[0].Resign()
}

// write serves a request with acks=0, and then overwrites its buffer, as the server would.
func (m *moved) write(version int16, parts map[int32][]byte) error {
	req := produceRequest(0, "t", m.id, parts)
	req.SetVersion(version)
	q := wire.Request{Key: wire.KeyProduce, Version: version, Body: req.AppendTo(nil)}
	defer clear(q.Body)
	_, err := m.handler.Serve(context.Background(), &m.conn, &q, nil)
	return err
}

func (m *moved) misdirect(value string) {
	require.ErrorIs(m.t, m.write(9, map[int32][]byte{0: batch(now(), value)}), api.ErrMisdirected)
}

func (m *moved) lost() map[string]float64 {
	counts := m.errorCounts()
	for name, n := range counts {
		if n == 0 {
			delete(counts, name)
		}
	}
	return counts
}

var oneLostAsNotLeader = map[string]float64{"Produce " + kerr.NotLeaderForPartition.Message: 1}

// stored returns the values in a replica of topic t.
func (k *kit) stored(index int) (all []string) {
	read, err := k.real[index].Read(partition.ReadRequest{
		MaxBytes:           1 << 30,
		CurrentLeaderEpoch: cluster.NoLeaderEpoch,
		LastFetchedEpoch:   cluster.NoLeaderEpoch,
		Replica:            cluster.NoBroker,
	})
	require.NoError(k.t, err)
	defer read.Release()
	for _, r := range read.Regions {
		b := make([]byte, r.Bytes)
		_, err := r.ReadAt(b, 0)
		require.NoError(k.t, err)
		all = append(all, values(k.t, b)...)
	}
	return all
}

// A10, through the server.
func TestMisdirectedWritesWithoutAcksReachTheLeader(t *testing.T) {
	withMovedLeader(t, func(t *testing.T, m *moved) {
		c := m.dial()
		for _, value := range []string{"a", "b", "c"} {
			c.send(produceRequest(0, "t", m.id, map[int32][]byte{0: batch(now(), value), 1: batch(now(), value)}), 13)
			c.send(produceRequest(1, "t", m.id, map[int32][]byte{1: batch(now(), "its client sends it again")}), 13)
		}
		c.closed()
		synctest.Wait()
		require.Equal(t, []string{"a", "b", "c"}, m.leader.stored(0))
		require.Equal(t, []string{"a", "b", "c"}, m.stored(1))
		require.Empty(t, m.leader.stored(1))
		require.EqualValues(t, 1, m.calls.Load(), "one call has all the batches")
		require.EqualValues(t, 1, m.roles.catchUps.Load(), "only the first write asks the controller")
		require.Empty(t, m.lost())
		require.Equal(t, 3, m.count("strandline_refused_writes_total", "not_leader"))
	})
}

// A failure would also drop the writes that wait behind this one for their bundle (forward B4).
func TestAnOldLeaderRelaysTheWritesOfABucketTopic(t *testing.T) {
	withMovedLeader(t, func(t *testing.T, m *moved) {
		session := m.handler.NewSession()
		write := func(acks int16, value string) int16 {
			return session.Append(t.Context(), self, forward.Write{
				Version: 11,
				Acks:    acks,
				Timeout: time.Second,
				Batches: []forward.Batch{{TP: cluster.TopicPartition{Topic: m.id}, Records: batch(now(), value)}},
			})()[0].Code
		}
		require.Equal(t, kerr.NotLeaderForPartition.Code, write(1, "its client sends it again"))
		require.Zero(t, write(0, "a"))
		require.Zero(t, write(0, "b"))
		require.Equal(t, []string{"a", "b"}, m.leader.stored(0))
	})
}

func TestAFullRelayIsSentBeforeTheNextWrite(t *testing.T) {
	withMovedLeader(t, func(t *testing.T, m *moved) {
		c := m.dial()
		for range 5 {
			c.send(produceRequest(0, "t", m.id, map[int32][]byte{0: batch(now(), strings.Repeat("x", 600<<10))}), 9)
		}
		c.closed()
		synctest.Wait()
		require.Equal(t, 5, len(m.leader.stored(0)))
		require.EqualValues(t, 3, m.calls.Load())
	})
}

func TestAStopRelaysTheLastWrites(t *testing.T) {
	withMovedLeader(t, func(t *testing.T, m *moved) {
		c := m.dial()
		c.send(produceRequest(0, "t", m.id, map[int32][]byte{1: batch(now(), "before")}), 9)
		synctest.Wait()
		go func() { _ = m.server.Close(t.Context()) }()
		synctest.Wait()
		c.send(produceRequest(0, "t", m.id, map[int32][]byte{0: batch(now(), "during")}), 9)
		c.closed()
		synctest.Wait()
		require.Equal(t, []string{"during"}, m.leader.stored(0))
	})
}

func TestAWriteWithAcksIsNotRelayed(t *testing.T) {
	withMovedLeader(t, func(t *testing.T, m *moved) {
		c := m.dial()
		for _, acks := range []int16{1, -1} {
			resp := ask[*kmsg.ProduceResponse](c, produceRequest(acks, "t", m.id, map[int32][]byte{0: batch(now(), "v")}), 9)
			require.Equal(t, kerr.NotLeaderForPartition.Code, resp.Topics[0].Partitions[0].ErrorCode)
		}
		require.NoError(t, c.c.Close())
		synctest.Wait()
		require.Zero(t, m.calls.Load())
	})
}

func TestABatchWithAProducerIDIsNotRelayed(t *testing.T) {
	withMovedLeader(t, func(t *testing.T, m *moved) {
		b := recordbatch.NewBuilder(recordbatch.Options{Producer: &recordbatch.Producer{ID: 7}})
		b.Add(now(), nil, []byte("v"))
		require.ErrorIs(t, m.write(9, map[int32][]byte{0: b.Build()}), api.ErrMisdirected)
		m.conn.Relay.Send(t.Context())
		require.Zero(t, m.calls.Load())
		require.Equal(t, oneLostAsNotLeader, m.lost())
	})
}

func TestADeniedWriteIsNotRelayed(t *testing.T) {
	withMovedLeader(t, func(t *testing.T, m *moved) {
		m.misdirect("allowed")
		m.setWriteRight(access.Deny)
		require.ErrorIs(t, m.write(9, map[int32][]byte{0: batch(now(), "denied")}), api.ErrFailedWithoutResponse)
		m.conn.Relay.Send(t.Context())
		require.Equal(t, []string{"allowed"}, m.leader.stored(0))
	})
}

func TestARelayedWriteGoesNoFurther(t *testing.T) {
	withMovedLeader(t, func(t *testing.T, m *moved) {
		m.leader.depose(farLeader)
		m.misdirect("v")
		m.conn.Relay.Send(t.Context())
		require.EqualValues(t, 1, m.calls.Load())
		require.Equal(t, oneLostAsNotLeader, m.lost())
	})
}

func TestARelayIsNeverRepeated(t *testing.T) {
	for name, c := range map[string]struct {
		answer func(context.Context, api.ForwardedRequest) ([]byte, error)
		took   time.Duration
	}{
		"a leader that refuses": {answer: func(_ context.Context, f api.ForwardedRequest) ([]byte, error) {
			return nil, fmt.Errorf("key %d is not forwarded", f.Key)
		}},
		"a frozen leader": {took: 5 * time.Second, answer: func(ctx context.Context, _ api.ForwardedRequest) ([]byte, error) {
			<-ctx.Done()
			return nil, ctx.Err()
		}},
	} {
		t.Run(name, func(t *testing.T) {
			withMovedLeader(t, func(t *testing.T, m *moved) {
				m.answer = c.answer
				m.misdirect("v")
				began := time.Now()
				m.conn.Relay.Send(t.Context())
				m.conn.Relay.Send(t.Context())
				require.Equal(t, c.took, time.Since(began))
				require.EqualValues(t, 1, m.calls.Load())
				require.Equal(t, oneLostAsNotLeader, m.lost())
			})
		})
	}
}

func TestARelayNeedsALeader(t *testing.T) {
	withMovedLeader(t, func(t *testing.T, m *moved) {
		m.depose(cluster.NoBroker)
		m.misdirect("lost")
		m.conn.Relay.Send(t.Context())
		require.Zero(t, m.calls.Load())
		require.Equal(t, oneLostAsNotLeader, m.lost())

		m.misdirect("saved")
		m.depose(farLeader)
		m.conn.Relay.Send(t.Context())
		require.Equal(t, []string{"saved"}, m.leader.stored(0))
	})
}

func TestALeaderWaitsASecondForItsRole(t *testing.T) {
	for late, want := range map[time.Duration][]string{900 * time.Millisecond: {"v"}, time.Hour: nil} {
		withMovedLeader(t, func(t *testing.T, m *moved) {
			began := time.Now()
			m.leaderRoles.from = began.Add(late)
			m.misdirect("v")
			m.conn.Relay.Send(t.Context())
			require.Equal(t, min(late, time.Second), time.Since(began))
			require.Equal(t, want, m.leader.stored(0))
		})
	}
}

func TestABrokerWhoseRoleCameLateStoresTheBatchItself(t *testing.T) {
	withMovedLeader(t, func(t *testing.T, m *moved) {
		m.roles.from = time.Now().Add(500 * time.Millisecond)
		require.ErrorIs(t, m.write(9, map[int32][]byte{1: batch(now(), "v")}), api.ErrMisdirected)
		m.conn.Relay.Send(t.Context())
		require.Equal(t, []string{"v"}, m.stored(1))
		require.Zero(t, m.calls.Load())
	})
}

func TestTheLeaderValidatesARelayedBatch(t *testing.T) {
	withMovedLeader(t, func(t *testing.T, m *moved) {
		damaged := batch(now(), "damaged")
		damaged[len(damaged)-2] ^= 1
		require.ErrorIs(t, m.write(9, map[int32][]byte{0: damaged}), api.ErrMisdirected)
		m.misdirect("sound")
		m.conn.Relay.Send(t.Context())
		require.Equal(t, []string{"sound"}, m.leader.stored(0))
		require.Equal(t, map[string]float64{"Produce " + kerr.CorruptMessage.Message: 1}, m.lost())
	})
}

func TestAFullDiskLosesARelayedBatch(t *testing.T) {
	withMovedLeader(t, func(t *testing.T, m *moved) {
		tp := cluster.TopicPartition{Topic: m.id}
		full := &troubled{Partition: m.leader.hosted[tp]}
		full.refuse(partition.ErrDiskFull)
		m.leader.hosted[tp] = full
		m.misdirect("v")
		m.conn.Relay.Send(t.Context())
		require.Equal(t, map[string]float64{"Produce " + kerr.NotEnoughReplicas.Message: 1}, m.lost())
	})
}

func TestARelayKeepsTheVersionOfEachWrite(t *testing.T) {
	withMovedLeader(t, func(t *testing.T, m *moved) {
		set := (&kmsg.MessageV1{Magic: 1, Timestamp: now(), Value: []byte("old")}).AppendTo(nil)
		binary.BigEndian.PutUint32(set[8:], uint32(len(set)-12))
		binary.BigEndian.PutUint32(set[12:], crc32.ChecksumIEEE(set[16:]))
		require.ErrorIs(t, m.write(2, map[int32][]byte{0: set}), api.ErrMisdirected)
		m.misdirect("new")
		m.conn.Relay.Send(t.Context())
		require.ElementsMatch(t, []string{"old", "new"}, m.leader.stored(0))
	})
}

func TestIsUnackedWrite(t *testing.T) {
	for version := range int16(14) {
		for _, id := range []*string{nil, new("id")} {
			for _, acks := range []int16{-1, 0, 1} {
				req := kmsg.ProduceRequest{Version: version, TransactionID: id, Acks: acks}
				q := wire.Request{Key: wire.KeyProduce, Version: version, Body: req.AppendTo(nil)}
				require.Equal(t, acks == 0, api.IsUnackedWrite(&q), "version %d", version)
			}
		}
	}
	require.False(t, api.IsUnackedWrite(&wire.Request{Key: wire.KeyProduce, Version: 3}), "a body that is cut off")
	require.False(t, api.IsUnackedWrite(&wire.Request{Key: wire.KeyFetch, Body: make([]byte, 20)}))
}
