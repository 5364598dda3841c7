package txnroute

import (
	"context"
	"encoding/hex"
	"errors"
	"io"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"strandline/broker/partition"
	"strandline/broker/txn"
	"strandline/internal/cluster"
	"strandline/internal/varint"
	"strandline/metadata/command"
	"strandline/metadata/config"
	"strandline/metadata/request"
)

func TestMarkersTakeOneCallPerBrokerAndOneRoundTrip(t *testing.T) {
	bubble(t, func(t *testing.T, w *world) {
		r, partitions := w.brokers[1], named("t", 0, 1, 2, 3, 4, 5)
		m := Marker{TransactionalID: "id", ProducerID: 7, ProducerEpoch: 8, CoordinatorEpoch: 9, Commit: true, Version: 2}
		require.NoError(t, r.WriteMarkers(t.Context(), m, partitions))
		w.expect("7>t-0@1", "7>t-1@2", "7>t-2@3", "7>t-3@1", "7>t-4@2", "7>t-5@3")
		require.Equal(t, []Marker{m, m, m, m, m, m}, w.markers)
		require.Len(t, newMarkerDelivery(r.Router, m, partitions).groupByLeader(w.img.Load()), 3)

		w.net.SetLatency(time.Millisecond)
		began := time.Now()
		require.NoError(t, r.WriteMarkers(t.Context(), m, partitions))
		require.Equal(t, 2*time.Millisecond, time.Since(began))
	})
}

func TestOfflinePartitionWaitsForItsElection(t *testing.T) {
	bubble(t, func(t *testing.T, w *world) {
		w.elect("t", 1, cluster.NoBroker)
		done := w.write(7, named("t", 1, 4))
		w.finished(w.write(8, named("t", 4)))
		time.Sleep(time.Minute)
		w.expect("7>t-4@2", "8>t-4@2")
		require.Empty(t, done)
		w.elect("t", 1, 3)
		w.finished(done)
		w.expect("7>t-1@3")
		require.Contains(t, string(w.log), "bring the partition's replicas back")
		require.NotContains(t, string(w.log), "delete", "an election loses less than the topic's deletion")
	})
}

func TestSlowPartitionDelaysNoOtherAndGetsOneMarker(t *testing.T) {
	bubble(t, func(t *testing.T, w *world) {
		ack := make(slowAck)
		var refusals atomic.Int32
		w.hook(func(n int32, m Marker) (Ack, error) {
			if n == 1 {
				return ack, nil
			}
			if m.ProducerID == 7 && refusals.Add(1) < 4 {
				return nil, partition.ErrNotEnoughReplicas
			}
			return nil, nil
		})
		done := w.write(7, named("t", 1, 4))
		w.finished(w.write(8, named("t", 4)))
		time.Sleep(time.Minute)
		w.expect("7>t-1@2", "7>t-4@2", "8>t-4@2")
		require.Empty(t, done)
		close(ack)
		w.finished(done)
	})
}

func TestOnlyTheLastCopyCounts(t *testing.T) {
	bubble(t, func(t *testing.T, w *world) {
		ack := make(slowAck)
		w.hook(func(int32, Marker) (Ack, error) { return ack, nil })
		done := w.write(7, named("t", 1))
		w.net.Cut("b1", "b3")
		w.elect("t", 1, 3)
		close(ack)
		w.expect("7>t-1@2")
		require.Empty(t, done, "a copy is on its way to the new leader")
		w.elect("t", 1, 1)
		w.finished(done)
		w.net.RepairAll()
		time.Sleep(time.Minute)
		w.expect("7>t-1@1")
	})
}

func TestCopyOnAnOlderStreamIsDropped(t *testing.T) {
	bubble(t, func(t *testing.T, w *world) {
		w.finished(w.write(6, named("t", 1)))
		old := w.brokers[1].conn.Load()
		old.late.Store(true)
		require.NoError(t, <-w.write(7, named("t", 1)))
		w.expect("6>t-1@2", "7>t-1@2")
		_, _ = old.Conn.Write(<-old.kept)
		w.expect()
	})
}

func TestRetryDoesNotOvertakeAStuckAppend(t *testing.T) {
	bubble(t, func(t *testing.T, w *world) {
		disk, free := context.WithCancel(t.Context())
		defer free()
		w.hook(func(int32, Marker) (Ack, error) {
			<-disk.Done()
			return nil, nil
		})
		done := w.write(7, named("t", 1))
		w.hook(nil)
		w.net.Reset("b1", "b2")
		time.Sleep(time.Minute)
		w.finished(w.write(8, named("t", 4)))
		require.Empty(t, done)
		free()
		require.NoError(t, <-done)
	})
}

func TestDeletionEndsTheWait(t *testing.T) {
	bubble(t, func(t *testing.T, w *world) {
		w.brokers[2].Freeze()
		done := w.write(7, named("t", 1))
		w.apply(append(w.deletion("t"), creation("t", 2)...)...)
		w.finished(done)
		w.finished(w.write(8, named("t", 5)))
		done = w.write(9, named("t", 1))
		w.apply(w.deletion("t")...)
		w.finished(done)
		w.finished(w.write(10, named("t", 0)))
		w.brokers[2].Thaw()
		w.expect()
	})
}

func TestTopicNewerThanTheImageIsNotSkipped(t *testing.T) {
	bubble(t, func(t *testing.T, w *world) {
		w.brokers[1].lagging.Store(true)
		w.apply(creation("new", 2)...)
		done := w.write(7, append(named("new", 1), named("t", 0)...))
		time.Sleep(time.Minute)
		w.expect("7>t-0@1")
		w.brokers[1].lagging.Store(false)
		require.NoError(t, <-done)
		w.expect("7>new-1@2")
	})
}

func TestStaleCoordinatorIsFenced(t *testing.T) {
	for name, lagging := range map[string][]cluster.BrokerID{
		"by its image":          {2},
		"by the leader's image": {1},
		"by a marker":           {1, 2},
	} {
		t.Run(name, func(t *testing.T) {
			bubble(t, func(t *testing.T, w *world) {
				w.brokers[1].SetCoordinator(verifier(func(context.Context, Verification) []error { return nil }))
				for _, id := range lagging {
					w.brokers[id].lagging.Store(true)
				}
				w.elect(txn.Topic, 0, 3)
				if len(lagging) == 2 {
					require.NoError(t,
						w.brokers[3].WriteMarkers(t.Context(), Marker{ProducerID: 8, CoordinatorEpoch: 1}, named("t", 4)))
					w.expect("8>t-4@2")
				}
				require.ErrorIs(t, <-w.write(7, named("t", 1)), txn.ErrCoordinatorFenced)
				w.expect()
				require.Equal(t, []error{txn.ErrCoordinatorNotAvailable},
					w.brokers[2].Verify(t.Context(), Verification{Partitions: named("t", 1)}))
			})
		})
	}
}

func TestCloseEndsCallsToADeadBroker(t *testing.T) {
	bubble(t, func(t *testing.T, w *world) {
		w.finished(w.write(6, named("t", 1)))
		w.brokers[2].Vanish()
		done := w.write(7, named("t", 1))
		began := time.Now()
		require.NoError(t, w.brokers[1].Close())
		require.ErrorIs(t, <-done, txn.ErrNotCoordinator)
		require.Zero(t, time.Since(began))
	})
}

func TestVerdictsArriveWhileAnotherIDWaits(t *testing.T) {
	bubble(t, func(t *testing.T, w *world) {
		asked := Verification{
			TransactionalID: "id",
			ProducerID:      7,
			ProducerEpoch:   8,
			Add:             true,
			Partitions:      named("t", 0, 1, 2, 3, 4),
		}
		verdict := []error{nil, txn.ErrAbortable, txn.ErrProducerFenced, txn.ErrConcurrent, txn.ErrInvalidProducerIDMapping}
		w.brokers[1].SetCoordinator(verifier(func(ctx context.Context, v Verification) []error {
			if v.TransactionalID == "waits" {
				<-ctx.Done()
				return []error{ctx.Err()}
			}
			assert.Equal(t, asked, v)
			return verdict
		}))
		for _, b := range w.brokers {
			began, waiting := time.Now(), make(chan []error, 1)
			go func() {
				waiting <- b.Verify(t.Context(), Verification{TransactionalID: "waits", Partitions: named("t", 0)})
			}()
			synctest.Wait()
			require.Equal(t, verdict, b.Verify(t.Context(), asked))
			require.Zero(t, time.Since(began))
			require.Equal(t, []error{txn.ErrCoordinatorNotAvailable}, <-waiting)
		}
	})
}

func TestVerifyNeedsACoordinatorThatKnowsTheTopic(t *testing.T) {
	bubble(t, func(t *testing.T, w *world) {
		for _, b := range w.brokers {
			b.SetCoordinator(verifier(func(context.Context, Verification) []error { return nil }))
		}
		w.brokers[1].lagging.Store(true)
		w.apply(append(w.deletion("t"), creation("t", 2)...)...)
		verdict := make(chan error, 1)
		go func() {
			verdict <- errors.Join(w.brokers[2].Verify(t.Context(), Verification{Partitions: named("t", 1)})...)
		}()
		time.Sleep(10 * time.Millisecond)
		require.Empty(t, verdict)
		w.brokers[1].Vanish()
		time.Sleep(100 * time.Millisecond)
		w.elect(txn.Topic, 0, 3)
		require.NoError(t, <-verdict)
	})
}

func TestMalformedCallEndsTheStream(t *testing.T) {
	bubble(t, func(t *testing.T, w *world) {
		topic, _ := w.img.Load().Topic("t")
		whole := markerCall{to: []partitionEpoch{{tp: cluster.TopicPartition{Topic: topic.ID, Partition: 1}}}}.appendTo(nil)
		to, _ := w.brokers[1].cfg.Mesh.Broker(2)
		for size := range whole {
			c, _, err := w.brokers[1].cfg.Mesh.Open(t.Context(), to, streamKind)
			require.NoError(t, err)
			_, err = c.Write(append([]byte{3: byte(size), 11: 1}, whole[:size]...))
			require.NoError(t, err)
			_, _ = io.Copy(io.Discard, c)
		}
		w.expect()
	})
}

// TestBytes pins what other releases read.
func TestBytes(t *testing.T) {
	const id = "09000000000000000000000000000000"
	for want, b := range map[string]frameBody{
		"010161020406010401" + id + "080a": markerCall{
			Marker{"a", 1, 2, 3, true, 2},
			[]partitionEpoch{{cluster.TopicPartition{Topic: cluster.TopicID{9}, Partition: 4}, 5}},
		},
		"0201610204010601" + id + "017408": verifyCall{
			Verification{"a", 1, 2, true, named("t", 4)}, 3, []cluster.TopicID{{9}},
		},
		"060001020c1115": reply{
			nil, io.EOF, errMarkerPending, partition.ErrCoordinatorFenced, txn.ErrAbortable, txn.ErrCoordinatorNotAvailable,
		},
	} {
		require.Equal(t, want, hex.EncodeToString(b.appendTo(nil)))
	}
	require.Equal(t, reply{errCallFailed}, readReply(varint.NewReader([]byte{1, 200})))
}

func TestAMirrorTopicOfTheSameNameGetsNoMarker(t *testing.T) {
	bubble(t, func(t *testing.T, w *world) {
		topic, _ := w.img.Load().Topic("t")
		w.apply(command.ConfigsChanged{
			Kind:    request.TopicResource,
			Topic:   topic.ID,
			Changes: []command.ConfigChange{{Key: config.MirrorNameKey, Value: "old"}},
		})
		w.finished(w.write(7, named("t", 1)))
		w.expect()
	})
}
