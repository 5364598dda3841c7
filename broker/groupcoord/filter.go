package groupcoord

import (
	"encoding/binary"
	"hash/maphash"

	"strandline/broker/group"
)

// bloomFilterWords sizes the Bloom filter at 16 KiB, which gives about 1% false positives with
// 10,000 groups.
const bloomFilterWords = 2048

var filterSeed = maphash.MakeSeed()

// groupBloomFilter is a Bloom filter of the groups that may have records other than offsets, in the
// view or in flight. It saves a view lookup on commits of groups that never had members.
// All bits of a name are in one word. The zero value is empty. Deleted groups stay in it
// until a full sweep rebuilds it.
type groupBloomFilter struct{ words []uint64 }

func bloomFilterBits(id string) (word, bits uint64) {
	h := maphash.String(filterSeed, id)
	bits = 1<<(h&63) | 1<<(h>>6&63) | 1<<(h>>12&63) | 1<<(h>>18&63)
	return h >> 24 % bloomFilterWords, bits
}

func (g *groupBloomFilter) add(id string) {
	if g.words == nil {
		g.words = make([]uint64, bloomFilterWords)
	}
	word, bits := bloomFilterBits(id)
	g.words[word] |= bits
}

// mayContain returns false only if the group is certainly not stored.
func (g *groupBloomFilter) mayContain(id string) bool {
	if g.words == nil {
		return false
	}
	word, bits := bloomFilterBits(id)
	return g.words[word]&bits == bits
}

// addGroupsToBloomFilter adds the groups of appended records to the Bloom filter.
func (s *shard) addGroupsToBloomFilter(records []group.Record) {
	for _, r := range records {
		if r.Value == nil || group.IsOffsetKey(r.Key) ||
			group.RecordType(binary.BigEndian.Uint16(r.Key)) == group.QueueRecord {
			continue
		}
		k, err := group.ParseRecordKey(r.Key)
		if err != nil {
			continue // skip a malformed key
		}
		s.stored.add(k.Group)
		if s.sweep.running {
			s.sweep.stored.add(k.Group)
		}
	}
}
