package segmentobject

import (
	"strandline/broker/storage/producerstate"
	"strandline/internal/cluster"
)

// ShortIndex is the part of an index that a reader needs once it knows its position. It leaves
// out the offset and time indexes, which take up to 2 MiB for each GiB of batches.
type ShortIndex struct{ x Index }

// WithoutLookupTables returns the index without its offset and time entries, so that their memory can be freed.
func (in *Index) WithoutLookupTables() *ShortIndex {
	return &ShortIndex{Index{key: in.key, footer: in.footer, aborted: in.aborted}}
}

// VerifyChunks is Index.VerifyChunks.
func (s *ShortIndex) VerifyChunks(position int64, b []byte) error {
	return s.x.VerifyChunks(position, b)
}

// Aborted is Index.Aborted.
func (s *ShortIndex) Aborted(from, to cluster.Offset) []producerstate.AbortedTxn {
	return s.x.Aborted(from, to)
}
