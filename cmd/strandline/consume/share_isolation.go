package consume

import (
	"context"

	"strandline/admin/client"
)

// shareIsolation returns the level of the share group, or the default if the user may not see it.
func (f *consumeFlags) shareIsolation(ctx context.Context, conn *client.Connection) string {
	if !f.exitAtEnd {
		return client.ReadUncommitted // the level decides nothing here, and a denied request would be audited
	}
	configs, _ := conn.GroupConfigs(ctx, f.share) // a worker needs no right to read them
	for _, c := range configs {
		if c.Name == "share.isolation.level" && c.Value != nil {
			return *c.Value
		}
	}
	return client.ReadCommitted
}

// stopShareAtOpenTransactions ends each span where an open transaction stops the share group.
func (f *consumeFlags) stopShareAtOpenTransactions(
	ctx context.Context, conn *client.Connection, topic string, spans map[int32]offsetSpan,
) error {
	if f.isolation != client.ReadCommitted || !f.exitAtEnd {
		return nil
	}
	for p, s := range spans {
		spans[p] = offsetSpan{0, s.end} // the group has start offsets of its own
	}
	_, err := f.cutHeldRecords(ctx, conn, topic, spans)
	return err
}
