package produce

import (
	"hash/crc32"
	"hash/fnv"
	"slices"
	"strings"

	"github.com/twmb/franz-go/pkg/kgo"
)

// HashChoices lists the values of --partitioner for a reader.
const HashChoices = "murmur2 (Java), crc32 (librdkafka and kcat) or fnv1a (sarama)"

// JavaHash is the name of the hash that places keys if nothing speaks for another.
const JavaHash = "murmur2"

// Hash is a way in which producers choose a key's partition.
type Hash struct {
	Name      string
	Partition kgo.PartitionerHasher
}

// javaPartitioner keeps no state for records with a key.
var javaPartitioner = kgo.StickyKeyPartitioner(nil).ForTopic("")

// hashes are the defaults of the common clients. Java's is the first.
var hashes = []Hash{
	{JavaHash, func(key []byte, n int) int { return javaPartitioner.Partition(&kgo.Record{Key: key}, n) }},
	{"crc32", func(key []byte, n int) int { return int(crc32.ChecksumIEEE(key) % uint32(n)) }},
	{"fnv1a", kgo.SaramaCompatHasher(func(key []byte) uint32 {
		h := fnv.New32a()
		h.Write(key)
		return h.Sum32()
	})},
}

// HashNamed finds a hash by its name, or by librdkafka's, such as consistent_random. For any other name, it returns
// Java's hash and false.
func HashNamed(name string) (_ Hash, known bool) {
	name = strings.TrimSuffix(strings.ToLower(name), "_random")
	if name == "consistent" {
		name = "crc32"
	}
	i := slices.IndexFunc(hashes, func(h Hash) bool { return h.Name == name })
	return hashes[max(i, 0)], i >= 0
}
