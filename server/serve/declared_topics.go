package serve

import (
	"context"

	"strandline/admin/configfile"
	"strandline/metadata/request"
)

// createDeclaredTopics creates Config.Topics with one replica each. A refusal is only a warning.
func (n *Node) createDeclaredTopics(ctx context.Context) error {
	for _, t := range n.cfg.Topics {
		topic := request.NewTopic{Name: t.Name, Partitions: t.Partitions, Replication: 1, Configs: t.Configs}
		err := n.submitter.Ensure(ctx, topic)
		if ctx.Err() != nil {
			return context.Cause(ctx)
		}
		if err != nil {
			n.cfg.Logger.Warn("a declared topic is skipped", "key", configfile.TopicsVariable, "topic", t.Name, "err", err)
		}
	}
	return nil
}
