package replication

import (
	"context"

	"github.com/twmb/franz-go/pkg/kbin"

	"strandline/broker/bucket/bundle"
	"strandline/broker/partition"
	"strandline/internal/varint"
)

// appendBundleReferences appends the tagged field that replaces a partition's records.
func appendBundleReferences(b []byte, refs []partition.BundleReference) []byte {
	value := varint.Uint(nil, uint64(len(refs)))
	for i := range refs {
		value = refs[i].Ref.AppendTo(append(value, refs[i].Header[:]...))
	}
	return append(kbin.AppendUvarint(kbin.AppendUvarint(b, tagReferences), uint32(len(value))), value...)
}

// readBundleReferences returns nil for a malformed value.
func readBundleReferences(value []byte) []partition.BundleReference {
	const headerBytes = len(partition.BundleReference{}.Header)
	in := varint.NewReader(value)
	refs := make([]partition.BundleReference, in.Count(headerBytes))
	for i := range refs {
		copy(refs[i].Header[:], in.Bytes(headerBytes))
		if refs[i].Ref = bundle.ReadRef(in); refs[i].Ref.Length < headerBytes {
			return nil
		}
	}
	if in.Failed() {
		return nil
	}
	return refs
}

// bundleReferenceBytes is the approximate encoded size of one bundle reference in a response.
const bundleReferenceBytes = 96

// recordBytes returns the bytes of records that a result holds or refers to.
func recordBytes(r *partition.ReadResult) int {
	bytes := r.Bytes
	for i := range r.References {
		bytes += r.References[i].Ref.Length
	}
	return bytes
}

// acceptsBundleReferences reports whether the leader may answer the next fetch with object store references instead of
// records.
func (fo *follower) acceptsBundleReferences() bool {
	return fo.position.Bucket && !fo.wantsBytes && fo.fetcher.m.cfg.Bundles.Readable()
}

// resolveReferences downloads the batches that a response refers to from their bundles. It runs outside the fetch loop
// (forward B9). Batches that cannot be downloaded in time are requested from the leader in the next fetch.
func (fo *follower) resolveReferences(a *partitionResponse) {
	m := fo.fetcher.m
	ctx, cancel := context.WithTimeout(fo.ctx, m.cfg.LagMax/4) // short enough for the follower to stay in the ISR
	defer cancel()
	size := 0
	for i := range a.references {
		size += a.references[i].Ref.Length
	}
	a.Records, fo.wantsBytes = make([]byte, 0, min(size, int(m.cfg.PartitionBytes))), len(a.references) == 0
	for i := range a.references {
		joined, err := m.cfg.Bundles.Read(ctx, a.Records, a.references[i].Ref)
		if fo.wantsBytes = err != nil; fo.wantsBytes {
			break
		}
		copy(joined[len(a.Records):], a.references[i].Header[:])
		a.Records = joined
	}
	m.metrics.referenced.Add(float64(len(a.Records)))
}
