package remotelog

import (
	"context"

	"strandline/metadata/catalog"
	"strandline/tiering/segmentobject"
)

// FindKeys runs a lookup in a segment's key index. It bypasses the cache, since each key needs another page. A failure
// marks no object as bad: the read that follows it does that.
func (l *Log) FindKeys(
	ctx context.Context, seg catalog.Segment, lookup segmentobject.KeyLookup,
) ([]segmentobject.OffsetRange, error) {
	if err := l.checkReadable(seg); err != nil {
		return nil, err
	}
	return lookup.Run(ctx, l.cfg.Store)
}
