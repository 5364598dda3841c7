package consume

import (
	"context"
	"errors"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"strandline/admin/client"
	"strandline/admin/output"
)

const shareIsolationKey = "share.isolation.level"

// shareIsolation returns the level of the share group, as far as it matters and the user may see it. It first gives
// read_committed to a new group without a level, so that the jobs of aborted transactions do not run.
func (f *consumeFlags) shareIsolation(ctx context.Context, conn *client.Connection) string {
	// This comes first: a worker that starts at the same time sets the level before it creates the group.
	isNew := f.isNewShareGroup(ctx, conn)
	if !isNew && !f.exitAtEnd {
		return client.ReadUncommitted // the level decides nothing here, and a denied request would be audited
	}
	configs, err := conn.GroupConfigs(ctx, f.share) // a worker needs no right to read them
	level := client.ReadUncommitted
	for _, c := range configs {
		if c.Name != shareIsolationKey || c.Value == nil {
			continue
		}
		level = *c.Value
		if isNew && c.Source == kmsg.ConfigSourceDefaultConfig {
			if err = setReadCommitted(ctx, conn, f.share); err == nil {
				return client.ReadCommitted
			}
		}
	}
	if isNew && client.IsAuthorizationError(err) {
		f.Notef("warning: you may not configure group %s, so it delivers aborted records unless someone has run `%s`",
			output.SafeName(f.share),
			f.Command("group alter "+output.ShellQuote(f.share)+" --config "+shareIsolationKey+"="+client.ReadCommitted))
	}
	return level
}

// isNewShareGroup asks the coordinator first, so that a running queue's workers do not wait for other brokers.
func (f *consumeFlags) isNewShareGroup(ctx context.Context, conn *client.Connection) bool {
	starts := conn.FetchShareStartOffsets(ctx, f.share)[f.share]
	if len(starts.Fetched) > 0 || (starts.Err != nil && !errors.Is(starts.Err, kerr.GroupIDNotFound)) {
		return false
	}
	listed, _ := conn.Admin().ListGroups(ctx) // it has the coordinator's groups even if another broker fails
	return listed[f.share].Group == ""
}

func setReadCommitted(ctx context.Context, conn *client.Connection, group string) error {
	req := kmsg.NewPtrIncrementalAlterConfigsRequest()
	req.Resources = []kmsg.IncrementalAlterConfigsRequestResource{{
		ResourceType: kmsg.ConfigResourceTypeGroupConfig,
		ResourceName: group,
		Configs: []kmsg.IncrementalAlterConfigsRequestResourceConfig{
			{Name: shareIsolationKey, Value: new(client.ReadCommitted)},
		},
	}}
	resp, err := req.RequestWith(ctx, conn)
	if err != nil {
		return err
	}
	if len(resp.Resources) != 1 {
		return client.ErrNoAnswer
	}
	return client.ResponseError(resp.Resources[0].ErrorCode, resp.Resources[0].ErrorMessage)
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
