package httpstore

import (
	"context"
	"math/rand/v2"
	"slices"

	"strandline/tiering/objstore"
)

const (
	// The number of parallel DELETEs starts low and grows with each deleted key, so a store that sheds requests gets few.
	parallelDeletesMin = 4
	parallelDeletesMax = 16
	// refusalsInARowMax ends a call, because the store probably refuses every key.
	refusalsInARowMax = 16
)

// DeleteEach deletes keys with one request each, and returns nil or an *objstore.DeleteError. It passes over refused
// keys. After any other error it sends no more requests, so that Guard pauses. It starts at a random key, so that keys
// which always fail cannot keep it from reaching the others.
func DeleteEach(ctx context.Context, keys []string, deleteOne func(context.Context, string) error) error {
	type answer struct {
		key string
		err error
	}
	var outcome objstore.DeleteError
	var running, refusals int
	answers := make(chan answer)
	start := rand.N(max(len(keys), 1))
	waiting := slices.Concat(keys[start:], keys[:start])
	for len(waiting) > 0 || running > 0 {
		if len(waiting) > 0 && running < min(parallelDeletesMin+len(outcome.Deleted), parallelDeletesMax) {
			key := waiting[0]
			waiting = waiting[1:]
			running++
			go func() { answers <- answer{key, deleteOne(ctx, key)} }()
			continue
		}
		a := <-answers
		running--
		outcome.Record(a.err, a.key)
		switch {
		case a.err == nil:
			refusals = 0
		case objstore.IsRefusal(a.err) && refusals+1 < refusalsInARowMax:
			refusals++
		default:
			waiting = nil
		}
	}
	return outcome.OrNil()
}
