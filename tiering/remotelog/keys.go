package remotelog

import (
	"strandline/metadata/catalog"
	"strandline/tiering/rangecache"
)

// wholeObjectBytesMax is the size up to which an object is read and cached as one
// range. That saves a request and a round trip for its index.
const wholeObjectBytesMax = 5 << 19

// wholeObjectKey returns the cache key of a whole object, and whether to read it whole. That
// is false if the object has a large key block or would take much of the cache.
func (l *Log) wholeObjectKey(seg catalog.Segment) (rangecache.Key, bool) {
	o := seg.Object
	small := o.ObjectBytes <= min(wholeObjectBytesMax, l.cfg.Cache.LimitBytes()/8)
	return rangecache.Key{Object: seg.ID, Bytes: o.ObjectBytes}, small && o.IndexPosition-o.SegmentBytes <= o.SegmentBytes/16
}

// indexKey is the range of everything after the batches and the key block.
func indexKey(seg catalog.Segment) rangecache.Key {
	o := seg.Object
	return rangecache.Key{Object: seg.ID, Position: o.IndexPosition, Bytes: o.ObjectBytes - o.IndexPosition}
}

// chunkKeys are the ranges that hold the batches in [from, to).
func (l *Log) chunkKeys(seg catalog.Segment, from, to int64) []rangecache.Key {
	chunk, limit := l.cfg.ChunkBytes, seg.Object.SegmentBytes
	if key, whole := l.wholeObjectKey(seg); whole && from < limit {
		return []rangecache.Key{key}
	}
	var keys []rangecache.Key
	for at := from / chunk * chunk; at < min(to, limit); at += chunk {
		keys = append(keys, rangecache.Key{Object: seg.ID, Position: at, Bytes: min(chunk, limit-at)})
	}
	return keys
}
