package api

import (
	"context"
	"math/rand/v2"
	"time"

	"strandline/broker/partition"
	"strandline/internal/ratelimit"
)

// remoteFetchRateReservation is a connection's place in the wait queue of Config.RemoteFetchLimit. It is kept across
// fetches until remote data is served. Otherwise a consumer whose fetches return early with local data would never
// reach the head of the queue. It needs no lock: only Complete uses it, for one request of a connection at a time.
type remoteFetchRateReservation struct {
	turn *ratelimit.Turn
	stop func() bool // cancels the callback that drops the reservation when the connection closes
}

// readRemoteRateLimited reads the remote partitions if the rate limit allows it now. Otherwise they
// stay empty. The returned channel is closed once another attempt is due, and is nil if none will be.
func (f *fetchState) readRemoteRateLimited(ctx context.Context) (readAgain <-chan struct{}) {
	wanted := 0
	for i := range f.parts {
		if p := &f.parts[i]; p.readsRemote() {
			wanted += max(p.read.MaxBytes, 1)
		}
	}
	limit, held := f.h.cfg.RemoteFetchLimit, &f.call.remoteReservation
	if held.turn == nil {
		turn := f.takeTurn(int64(wanted))
		held.turn, held.stop = turn, context.AfterFunc(ctx, func() { turn.ChargeActual(0) })
	}
	if !held.turn.HasBegun() {
		f.releaseRegions()
		f.readLocalPartitions(false)
		if f.bytes == 0 && f.canRespond(time.Now()) {
			time.Sleep(remoteCacheWait) // keep a client with no max wait from busy-polling
		}
		return held.turn.Begun()
	}
	if burst := limit.BurstBytes(); burst < int64(wanted) {
		f.capRemoteBudgets(int(burst))
	}
	if timedOut := f.readRemote(ctx); !timedOut {
		return nil
	}
	now := make(chan struct{})
	close(now)
	return now
}

// takeTurn returns the turn of the fetch that this one repeats, or else a new turn.
func (f *fetchState) takeTurn(bytes int64) *ratelimit.Turn {
	if f.omitsSlowPartition() {
		if turn, ok := f.h.keptTurns.take(f.retryKey()); ok {
			return turn
		}
	}
	return f.h.cfg.RemoteFetchLimit.TakeUpToBurst(bytes)
}

// keepTurnForRetry moves the connection's turn to the handler, where the next fetch of the same offset finds it.
func (f *fetchState) keepTurnForRetry() {
	held := &f.call.remoteReservation
	if held.turn != nil && held.stop() {
		f.h.keptTurns.keep(f.retryKey(), held.turn)
		*held = remoteFetchRateReservation{}
	}
}

func (f *fetchState) retryKey() fetchRetryKey {
	return fetchRetryKey{partition: f.parts[0].key, offset: f.parts[0].read.Offset}
}

// capRemoteBudgets reduces the byte budgets of the remote reads so that they sum to at most totalBytes. It starts at a
// random partition to avoid starvation. That partition may always return one batch, even if the batch exceeds
// totalBytes.
func (f *fetchState) capRemoteBudgets(totalBytes int) {
	var remote []*partition.ReadRequest
	for i := range f.parts {
		if p := &f.parts[i]; p.readsRemote() {
			remote = append(remote, &p.read)
		}
	}
	first := rand.N(len(remote))
	for i := range remote {
		read := remote[(first+i)%len(remote)]
		read.MaxBytes, read.MinOneBatch = min(read.MaxBytes, totalBytes), i == 0
		totalBytes -= read.MaxBytes
	}
}

// remoteBytes counts the bytes found in the remote tier, cached or not.
func (f *fetchState) remoteBytes() (bytes int64) {
	for i := range f.parts {
		if r := &f.parts[i].result; r.Tier == partition.Remote {
			bytes += int64(r.Bytes)
		}
	}
	return bytes
}

// chargeRemoteBytes charges the response's remote bytes, if any, to the rate limit, which ends the
// connection's reservation.
func (f *fetchState) chargeRemoteBytes() {
	held := &f.call.remoteReservation
	if held.turn == nil {
		return
	}
	if bytes := f.remoteBytes(); bytes > 0 {
		held.stop()
		held.turn.ChargeActual(bytes)
		*held = remoteFetchRateReservation{}
	}
}
