package api

import (
	"context"
	"math/rand/v2"
	"time"

	"strandline/broker/partition"
	"strandline/internal/ratelimit"
)

// remoteTurn is a connection's turn at Config.RemoteFetchLimit. It lasts from fetch to
// fetch until remote data is served. Otherwise a consumer with fetches that end early,
// because its local partitions have data, would never reach the head of the queue.
// Only Complete uses it, which runs for one request of a connection at a time.
type remoteTurn struct {
	turn *ratelimit.Turn
	stop func() bool // of the call that gives the turn up when the connection closes
}

// readRemoteWithinLimit reads the remote parts if it is the connection's turn. If not,
// they stay empty without an error, and the result is closed when the turn begins.
func (f *fetching) readRemoteWithinLimit(ctx context.Context) (begun <-chan struct{}) {
	wanted := 0
	for i := range f.parts {
		if p := &f.parts[i]; p.readsRemote() {
			wanted += max(p.read.MaxBytes, 1)
		}
	}
	limit, held := f.h.cfg.RemoteFetchLimit, &f.call.remoteTurn
	if held.turn == nil {
		turn := limit.TakeSlice(int64(wanted))
		held.turn, held.stop = turn, context.AfterFunc(ctx, func() { turn.Settle(0) })
	}
	if !held.turn.HasBegun() {
		f.release()
		f.readParts(false)
		if f.bytes == 0 && f.enough(time.Now()) {
			time.Sleep(remoteGrace) // a client that does not wait must not spin
		}
		return held.turn.Begun()
	}
	slice := limit.Slice()
	cut := slice < int64(wanted)
	if cut {
		f.cutRemote(int(slice))
	}
	f.readRemote(ctx)
	if cut && f.remoteBytes() > 0 {
		f.minBytes = 0 // waiting would not make the slice larger
	}
	return nil
}

// cutRemote lowers the budgets of the remote parts to a total. It starts at a random
// part, so none starves in whatever order the client lists them. That part yields at
// least one batch, because the total may be smaller than a batch.
func (f *fetching) cutRemote(total int) {
	var remote []*partition.ReadRequest
	for i := range f.parts {
		if p := &f.parts[i]; p.readsRemote() {
			remote = append(remote, &p.read)
		}
	}
	first := rand.N(len(remote))
	for i := range remote {
		read := remote[(first+i)%len(remote)]
		read.MaxBytes, read.MinOneBatch = min(read.MaxBytes, total), i == 0
		total -= read.MaxBytes
	}
}

// remoteBytes counts the bytes found in the remote tier, cached or not.
func (f *fetching) remoteBytes() (bytes int64) {
	for i := range f.parts {
		if r := &f.parts[i].result; r.Tier == partition.Remote {
			bytes += int64(r.Bytes)
		}
	}
	return bytes
}

// settleRemote ends the connection's turn if the response has remote data.
func (f *fetching) settleRemote() {
	held := &f.call.remoteTurn
	if held.turn == nil {
		return
	}
	if bytes := f.remoteBytes(); bytes > 0 {
		held.stop()
		held.turn.Settle(bytes)
		*held = remoteTurn{}
	}
}
