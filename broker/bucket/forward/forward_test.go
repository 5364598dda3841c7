package forward

import (
	"context"
	"encoding/hex"
	"errors"
	"fmt"
	"math/rand/v2"
	"slices"
	"sync"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"strandline/broker/bucket/bundle"
	"strandline/broker/partition"
	"strandline/internal/cluster"
	"strandline/internal/varint"
	"strandline/metadata/config"
)

var errStore = errors.New("the store fails")

func TestOnlyReferencesLeaveTheReceiver(t *testing.T) {
	bubble(t, options{}, func(w *world) {
		w.store.OnPut = delays(150 * time.Millisecond)
		began, l := time.Now(), w.stream(1)
		w.write(l, "a", 0, 1, 2)
		last := w.write(l, "b", 2, 1, 0)
		require.Equal(w, Result{BaseOffset: 1}, outcome(last))
		require.Equal(w, linger+150*time.Millisecond, time.Since(began))
		w.expect(0, "a@1", "b@1")
		w.expect(1, "a@2", "b@2")
		w.expect(2, "a@3", "b@3")
		require.EqualValues(w, 1, w.store.Puts.Load())
		require.EqualValues(w, 2, w.store.Prefetches.Load())
		require.Less(w, w.dialled.Load(), int64(batchBytes/10))
		w.empty()
		pass(time.Hour)
		require.EqualValues(w, 1, w.store.Puts.Load(), "an idle broker writes nothing")
	})
}

func TestAFullBundleDoesNotLinger(t *testing.T) {
	bubble(t, options{settings: func(s *config.Bucket) { s.MaxBytes = 2 * batchBytes }}, func(w *world) {
		w.write(w.stream(1), "a", 1, 2)
		w.expect(1, "a@2")
	})
}

func TestSlowPutsAndDownloadsKeepTheOrder(t *testing.T) {
	bubble(t, options{}, func(w *world) {
		w.store.OnPut, w.store.OnRead = delays(time.Second), delays(time.Second)
		l := w.stream(1)
		w.write(l, "a", 1)
		pass(linger)
		w.write(l, "b", 1)
		pass(linger)
		w.store.Unwritable.Store(true)
		last := w.write(l, "direct", 1)
		other := w.write(w.stream(1), "other", 1)
		pass(time.Second)
		require.NotContains(w, w.log(1), "other@2", "a download is still running")
		// Once the download has ended, only the writes of one connection keep their order.
		require.NoError(w, outcome(last).Err)
		require.NoError(w, outcome(other).Err)
		require.Contains(w, w.log(1), "other@2")
		require.Equal(w, []string{"a@2", "b@2", "direct@2"},
			slices.DeleteFunc(w.log(1), func(name string) bool { return name == "other@2" }))
	})
}

func TestRecordsGoDirectWithoutABundle(t *testing.T) {
	for cause, c := range map[string]struct {
		settings func(*config.Bucket)
		fault    func(w *world)
		counter  cluster.BrokerID
	}{
		causeSmall:     {func(s *config.Bucket) { s.MinBytes = batchBytes + 1 }, func(*world) {}, 1},
		causePutFailed: {nil, func(w *world) { w.store.OnPut = func(context.Context) error { return errStore } }, 1},
		causeGetFailed: {nil, func(w *world) { w.store.OnRead = func(context.Context) error { return errStore } }, 2},
		causeStopping:  {nil, func(w *world) { w.brokers[1].Drain(w.Context()) }, 1},
	} {
		t.Run(cause, func(t *testing.T) {
			bubble(t, options{settings: c.settings}, func(w *world) {
				c.fault(w)
				require.Equal(w, Result{}, outcome(w.write(w.stream(1), "a", 1)))
				w.expect(1, "a@2")
				require.Equal(w, batchBytes, w.direct(c.counter, cause))
				w.empty()
			})
		})
	}
}

func TestOneZoneWritesNoBundle(t *testing.T) {
	bubble(t, options{racks: "aaa"}, func(w *world) {
		img := w.img.Load()
		t, _ := img.Topic("t")
		require.False(w, ShouldForward(img, t, 0, 1), "the leader appends at once")
		require.True(w, ShouldForward(img, t, 1, 1))
		w.write(w.stream(1), "a", 1)
		w.expect(1, "a@2")
		require.Zero(w, w.store.Puts.Load())
	})
}

func TestOnlyTheISRForwards(t *testing.T) {
	bubble(t, options{}, func(w *world) {
		p := w.write(w.stream(1), "a", 1)
		w.elect(1, 2, 2, 3)
		require.ErrorIs(w, outcome(p).Err, ErrNoLeader)
		w.expect(1)
		img := w.img.Load()
		t, _ := img.Topic("t")
		require.False(w, ShouldForward(img, t, 1, 1))
		require.True(w, ShouldForward(img, t, 1, 2))
		require.False(w, ShouldForward(img, t, 3, 2))
	})
}

func TestAWriteFollowsANewLeaderUnlessItCouldOvertake(t *testing.T) {
	bubble(t, options{}, func(w *world) {
		w.onAwait = func(context.Context) { <-time.After(time.Second) }
		l := w.stream(1)
		a := w.write(l, "a", 1)
		w.elect(1, 3, 1, 2, 3)
		pass(linger)
		b := w.write(l, "b", 1)
		w.elect(1, 2, 1, 2, 3)
		require.ErrorIs(w, outcome(b).Err, ErrNoLeader)
		require.NoError(w, outcome(a).Err)
		w.expect(1, "a@3")
	})
}

func TestAFailureTakesTheUnsentBatchesBehindIt(t *testing.T) {
	bubble(t, options{}, func(w *world) {
		w.store.OnPut = delays(linger / 2)
		w.onAppend = func(name string) int16 { return map[string]int16{"a": 19}[name] }
		l := w.stream(1)
		a := w.write(l, "a", 1)
		pass(linger)
		b, other := w.write(l, "b", 1, 2), w.write(w.stream(1), "other", 1)
		require.EqualValues(w, 19, outcome(a).Code)
		retry := w.write(l, "retry", 1)
		require.ErrorIs(w, outcome(b).Err, ErrNoLeader)
		require.NoError(w, errors.Join(b.Result(1).Err, outcome(other).Err, outcome(retry).Err))
		require.ElementsMatch(w, []string{"other@2", "retry@2"}, w.log(1))
		w.empty()
	})
}

func TestACutLeaderFailsItsWritesAndGetsNoLateOne(t *testing.T) {
	bubble(t, options{}, func(w *world) {
		l := w.stream(1)
		require.NoError(w, outcome(w.write(l, "a", 1)).Err)
		w.store.OnRead = delays(time.Minute)
		late := w.write(l, "late", 1, 0)
		pass(linger)
		w.net.Cut("b1", "b2")
		require.ErrorIs(w, outcome(late).Err, ErrNoLeader)
		require.NoError(w, late.Result(1).Err)
		w.net.RepairAll()
		require.NoError(w, outcome(w.write(l, "b", 1)).Err)
		pass(time.Minute)
		w.expect(1, "a@2", "b@2")
		w.empty()
	})
}

func TestASilentLeaderTimesOutAndDelaysNoOtherStream(t *testing.T) {
	bubble(t, options{}, func(w *world) {
		hung := make(chan struct{})
		w.onAppend = func(name string) int16 {
			if name == "hangs" {
				<-hung
			}
			return 0
		}
		p := w.write(w.stream(1), "hangs", 1)
		require.NoError(w, outcome(w.write(w.stream(1), "a", 1)).Err)
		require.ErrorIs(w, outcome(p).Err, ErrTimedOut)
		w.empty()
		close(hung)
		w.empty()
	})
}

func TestAClosedConnectionDropsItsUnsentBatchesUnlessNoAckIsDue(t *testing.T) {
	bubble(t, options{}, func(w *world) {
		conn, end := context.WithCancel(w.Context())
		l, unacknowledged := w.open(conn, 1), request("acks=0", 2)
		unacknowledged.Acks = 0
		w.write(l, "a", 1)
		_, err := l.Submit(unacknowledged, oneBatch)
		require.NoError(w, err)
		end()
		l.WaitForPendingBatches(tp(2))
		w.expect(1)
		w.expect(2, "acks=0@3")
		require.False(w, l.AcksZeroFailed())

		w.elect(2, 3, 3)
		_, err = l.Submit(unacknowledged, oneBatch)
		require.NoError(w, err)
		l.WaitForPendingBatches(tp(2))
		require.True(w, l.AcksZeroFailed())
	})
}

func TestAFullBufferPausesTheProducer(t *testing.T) {
	bubble(t, options{settings: func(s *config.Bucket) { s.BufferBytes = 4 * (batchBytes + batchOverhead) }},
		func(w *world) {
			began, l := time.Now(), w.stream(1)
			w.write(l, "a", 1, 2)
			conn, end := context.WithTimeout(w.Context(), linger/2)
			defer end()
			_, err := w.open(conn, 1).Submit(request("gone", 1), oneBatch)
			require.ErrorIs(w, err, context.DeadlineExceeded)
			large := w.write(l, "larger than the buffer", 0, 1, 2)
			require.Equal(w, linger, time.Since(began))
			require.NoError(w, outcome(large).Err)
			require.EqualValues(w, 2, w.paused.Load())
			w.empty()
		})
}

func TestAStopWaitsForNoPut(t *testing.T) {
	bubble(t, options{}, func(w *world) {
		w.store.OnPut = delays(time.Hour)
		l := w.stream(1)
		w.write(l, "a", 1)
		pass(linger)
		began, b := time.Now(), w.write(l, "b", 1)
		w.brokers[1].Drain(w.Context())
		require.NoError(w, b.Result(0).Err)
		require.Zero(w, time.Since(began))
		w.expect(1, "a@2", "b@2")
		require.NoError(w, w.brokers[1].Close())
		require.ErrorIs(w, outcome(w.write(l, "c", 1)).Err, ErrNoLeader)
	})
}

func TestNoFaultOfTheStoreFailsOrReordersAWrite(t *testing.T) {
	for seed := range uint64(20) {
		bubble(t, options{settings: func(s *config.Bucket) { s.MinBytes, s.BufferBytes = 2*batchBytes, 40*batchBytes }},
			func(w *world) {
				var mu sync.Mutex
				random := rand.New(rand.NewPCG(seed, 0))
				draw := func(n int) int {
					mu.Lock()
					defer mu.Unlock()
					return random.IntN(n)
				}
				fault := func(context.Context) error {
					<-time.After(time.Duration(draw(900)) * time.Millisecond)
					return []error{nil, nil, errStore}[draw(3)]
				}
				w.store.OnPut, w.store.OnRead = fault, fault
				l, logs := w.stream(1), map[int32][]string{}
				var writes []*PendingWrite
				for i := range 100 {
					n := int32(draw(3))
					w.store.Unwritable.Store(draw(10) == 0)
					writes, logs[n] = append(writes, w.write(l, fmt.Sprint(i), n)), append(logs[n], fmt.Sprint(i, "@", n+1))
					pass(time.Duration(draw(200)) * time.Millisecond)
				}
				for _, p := range writes {
					require.False(w, outcome(p).failed(), "seed %d", seed)
				}
				for n, log := range logs {
					w.expect(n, log...)
				}
				w.empty()
			})
	}
}

func example() *forwardedProduce {
	spans := map[cluster.BrokerID]bundle.Span{
		2: {Bundle: bundle.ID{Minute: 1, Broker: 2, Incarnation: 3, Number: 4}, Position: 5, Length: 60},
	}
	return &forwardedProduce{
		number: 1,
		stream: 2,
		Write: Write{
			Version:         3,
			Acks:            -1,
			Timeout:         4 * time.Millisecond,
			TransactionalID: new("x"),
			Batches: []Batch{
				{
					TP:        tp(1),
					Records:   []byte("r"),
					Forwarded: partition.Forwarded{Arrival: partition.ArrivalPosition{End: 6, LastEpoch: 7}},
				},
				{
					TP:        tp(2),
					Forwarded: partition.Forwarded{Bundled: bundle.Location{Spans: spans, Position: 8, Length: 9, CRC: 10}},
				},
			},
		},
	}
}

func unsized(*Batch, int) {}

// TestBytes pins what other releases read.
func TestBytes(t *testing.T) {
	const id = "09000000000000000000000000000000"
	call := example().appendTo(nil, unsized)
	require.Equal(t, "010102060108010178"+"010402040304053c"+"02"+id+"020c0e000172"+id+"0400000110120a",
		hex.EncodeToString(call))
	require.Equal(t, example(), readForwardedProduce(varint.NewReader(call[1:])))

	trusted := example()
	trusted.TrustSequences = true
	call = append(call, 1)
	require.Equal(t, call, trusted.appendTo(nil, unsized))
	require.Equal(t, trusted, readForwardedProduce(varint.NewReader(call[1:])))

	results := []Result{{Code: 1, Message: new("m"), BaseOffset: 2, LogAppendTime: -1, LogStartOffset: 3}}
	reply := appendResults(nil, results)
	require.Equal(t, "010201016d040106", hex.EncodeToString(reply))
	require.Equal(t, results, readResults(varint.NewReader(reply)))
	require.Nil(t, readResults(varint.NewReader(reply[:len(reply)-1])))
}

func FuzzForwardedProduce(f *testing.F) {
	f.Add(example().appendTo(nil, unsized)[1:])
	f.Fuzz(func(t *testing.T, call []byte) {
		in := varint.NewReader(call)
		p := readForwardedProduce(in)
		if !in.Failed() {
			again := p.appendTo(nil, unsized)
			require.Equal(t, again, readForwardedProduce(varint.NewReader(again[1:])).appendTo(nil, unsized))
		}
	})
}

// afterNoFailure is an Order that sends nothing once a batch has failed.
type afterNoFailure struct{ failures []Result }

func (o *afterNoFailure) MaySend() bool { return len(o.failures) == 0 }

func (o *afterNoFailure) Failed(r Result) Result {
	o.failures = append(o.failures, r)
	return Result{Code: int16(len(o.failures))}
}

func TestAnOrderHoldsABatchBackAndLearnsOfEachFailure(t *testing.T) {
	bubble(t, options{}, func(w *world) {
		l, order := w.stream(1), new(afterNoFailure)
		submit := func(name string, partition int32) Result {
			write := request(name, partition)
			write.Batches[0].Order = order
			p, err := l.Submit(write, oneBatch)
			require.NoError(w, err)
			return outcome(p)
		}
		require.Zero(w, submit("a", 1))
		require.Equal(w, Result{Code: 1}, submit("b", 99))
		require.Equal(w, Result{Code: 2}, submit("c", 1))
		require.Equal(w, []Result{{Err: ErrNoLeader}, {Err: ErrNoLeader}}, order.failures)
		w.expect(1, "a@2")
		w.empty()
	})
}
