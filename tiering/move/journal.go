package move

import (
	"context"
)

// copyJournal copies the journal before any partition is listed. So the segment objects that replace its objects, now
// or during the copy, are in those listings (C5). It returns the target's keys of the objects that were replaced before.
func (c *copier) copyJournal(ctx context.Context, b *batch) (replaced []string, err error) {
	if b.to.sizes, err = b.to.list(ctx, b.to.layout.JournalPrefix()); err != nil {
		return nil, err
	}
	listed, err := b.from.list(ctx, b.from.layout.JournalPrefix())
	if err != nil {
		return nil, err
	}
	for name := range b.to.sizes.All() {
		if !has(listed, name) {
			replaced = append(replaced, b.to.key(name))
		}
	}
	return replaced, c.copyListed(ctx, b, listed, func(string) bool { return false })
}
