package groupcoord

import (
	"encoding/binary"
	"hash/maphash"

	"strandline/broker/group"
)

// storedWords is the size of a filter, in words: 16 KiB, which for 10,000 groups
// is wrong about one in a hundred that are not stored.
const storedWords = 2048

var storedSeed = maphash.MakeSeed()

// stored is a Bloom filter of the groups that may have records other than
// offsets, in the view or in flight. It saves a view lookup on commits of groups
// that never had members. All bits of a name are in one word. The zero value is
// empty. Deleted groups stay in it until a full pass rebuilds it.
type stored struct{ words []uint64 }

func bitsOf(id string) (word, bits uint64) {
	h := maphash.String(storedSeed, id)
	bits = 1<<(h&63) | 1<<(h>>6&63) | 1<<(h>>12&63) | 1<<(h>>18&63)
	return h >> 24 % storedWords, bits
}

func (s *stored) add(id string) {
	if s.words == nil {
		s.words = make([]uint64, storedWords)
	}
	word, bits := bitsOf(id)
	s.words[word] |= bits
}

// maybe is false for a group that is not there.
func (s *stored) maybe(id string) bool {
	if s.words == nil {
		return false
	}
	word, bits := bitsOf(id)
	return s.words[word]&bits == bits
}

// store notes the groups of records that are appended.
func (s *shard) store(records []group.Record) {
	for _, r := range records {
		if r.Value == nil || group.IsOffsetKey(r.Key) || group.RecordType(binary.BigEndian.Uint16(r.Key)) == group.QueueRecord {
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
