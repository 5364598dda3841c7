package api

import (
	"slices"
	"sync"
	"time"

	"strandline/broker/fetchsession"
	"strandline/internal/cluster"
	"strandline/internal/ratelimit"
)

// turnKeptFor is how long a turn waits for a client's retry. By default, clients back off for at most a few seconds.
const turnKeptFor = 15 * time.Second

// keptTurns holds the places in the queue of Config.RemoteFetchLimit of the fetches that A8 has ended. kafka-go
// retries on a new connection. Without its old place, it would never get through a queue that is longer than its wait.
// The zero value is empty.
type keptTurns struct {
	mu    sync.Mutex
	turns map[fetchRetryKey][]*keptTurn // oldest first
}

// fetchRetryKey is what a fetch of one partition has in common with its retry.
type fetchRetryKey struct {
	partition fetchsession.Key
	offset    cluster.Offset
}

type keptTurn struct {
	turn   *ratelimit.Turn
	expiry *time.Timer
}

// keep holds a turn until take returns it. After turnKeptFor, the turn leaves the limit's queue instead.
func (k *keptTurns) keep(key fetchRetryKey, turn *ratelimit.Turn) {
	k.mu.Lock()
	defer k.mu.Unlock()
	if k.turns == nil {
		k.turns = map[fetchRetryKey][]*keptTurn{}
	}
	kept := &keptTurn{turn: turn}
	kept.expiry = time.AfterFunc(turnKeptFor, func() { k.expire(key, kept) })
	k.turns[key] = append(k.turns[key], kept)
}

// take removes and returns the oldest turn of a key.
func (k *keptTurns) take(key fetchRetryKey) (*ratelimit.Turn, bool) {
	k.mu.Lock()
	defer k.mu.Unlock()
	if len(k.turns[key]) == 0 {
		return nil, false
	}
	kept := k.turns[key][0]
	kept.expiry.Stop()
	k.removeLocked(key, 0)
	return kept.turn, true
}

func (k *keptTurns) expire(key fetchRetryKey, kept *keptTurn) {
	k.mu.Lock()
	defer k.mu.Unlock()
	if i := slices.Index(k.turns[key], kept); i >= 0 {
		k.removeLocked(key, i)
		kept.turn.ChargeActual(0)
	}
}

func (k *keptTurns) removeLocked(key fetchRetryKey, i int) {
	k.turns[key] = slices.Delete(k.turns[key], i, i+1)
	if len(k.turns[key]) == 0 {
		delete(k.turns, key)
	}
}
