package consume

import (
	"context"
	"slices"

	"github.com/twmb/franz-go/pkg/kmsg"

	"strandline/admin/client"
	"strandline/admin/output"
)

const shareIsolationKey = "share.isolation.level"

// shareIsolation returns the level of the share group, as far as the user may see it. It first gives read_committed to
// a new group without a level, so that the jobs of aborted transactions do not run.
func (f *consumeFlags) shareIsolation(ctx context.Context, conn *client.Connection) string {
	// The groups come first: a worker that starts at the same time sets the level before it creates the group.
	listed, listErr := conn.Admin().ListGroups(ctx)
	configs, _ := conn.GroupConfigs(ctx, f.share) // a worker needs no right to read them
	i := slices.IndexFunc(configs, func(c kmsg.DescribeConfigsResponseResourceConfig) bool {
		return c.Name == shareIsolationKey && c.Value != nil
	})
	if i < 0 {
		return client.ReadUncommitted
	}
	if listErr != nil || listed[f.share].Group != "" || configs[i].Source != kmsg.ConfigSourceDefaultConfig {
		return *configs[i].Value
	}
	if err := setReadCommitted(ctx, conn, f.share); err != nil {
		f.Notef("warning: group %s also delivers the records of aborted transactions, until someone runs `%s` (%s)",
			output.SafeName(f.share),
			f.Command("group alter "+output.ShellQuote(f.share)+" --config "+shareIsolationKey+"="+client.ReadCommitted),
			client.DescribeError(err))
		return *configs[i].Value
	}
	return client.ReadCommitted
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
