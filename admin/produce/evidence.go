package produce

import (
	"math"
	"slices"
)

// decisiveKeys is how many distinct keys prove a hash. A wrong hash, or the right one with a wrong number of
// partitions, fits a key at most half of the time. So it fits all of them once in a million times.
const decisiveKeys = 20

// keySet holds the first decisiveKeys distinct keys that it is given.
type keySet map[string]bool

func (s keySet) add(key []byte) {
	if !s.decisive() {
		s[string(key)] = true
	}
}

func (s keySet) decisive() bool { return len(s) >= decisiveKeys }

// evidence is what a sample of a topic says about the hash of its producers.
type evidence struct {
	partitions int    // 0 if that is not known
	fits       []Hash // the hashes that explain every key so far, in the order of hashes
	keys       keySet // of the sample
	whole      bool   // the sample has every record of the topic
	deep       bool   // a thorough sample has found keys and has no gaps, so no sample would find more
}

func newEvidence() evidence { return evidence{fits: slices.Clone(hashes), keys: keySet{}} }

// observe adds a record of the topic. A tombstone says nothing, because a stray one keeps no value alive. Nor does an
// empty key, which librdkafka scatters.
func (e *evidence) observe(partition int32, key, value []byte) {
	if value != nil && len(key) > 0 {
		e.keys.add(key)
		e.narrow(partition, key)
	}
}

// narrow drops the hashes that put key into another partition.
func (e *evidence) narrow(partition int32, key []byte) {
	e.fits = slices.DeleteFunc(e.fits, func(h Hash) bool { return h.Partition(key, e.partitions) != int(partition) })
}

// proven reports whether a hash fits too many keys to do so by chance.
func (e *evidence) proven() bool { return len(e.fits) > 0 && e.keys.decisive() }

// likelyOdds is how many ways to place a sample's keys make it unlikely that a hash fits them by chance.
const likelyOdds = 1000

// likely is a weaker proven, for a topic in which no record is refused. Java's hash would be the only other choice.
func (e *evidence) likely() bool {
	return len(e.fits) > 0 && (e.proven() || math.Pow(float64(e.partitions), float64(len(e.keys))) >= likelyOdds)
}

// decides reports whether the first hash that fits is sure to put key where the topic has it, if anywhere.
func (e *evidence) decides(key []byte) bool {
	switch {
	case len(e.fits) == 0:
		return false
	case e.whole && e.fits[0].Name == JavaHash: // as for an empty topic; otherwise a second key could be refused
		return true
	case !e.whole && !e.deep && !e.proven() && !e.keys[string(key)]:
		return false
	}
	first := e.fits[0].Partition(key, e.partitions)
	return !slices.ContainsFunc(e.fits[1:], func(h Hash) bool { return h.Partition(key, e.partitions) != first })
}
