package api

import (
	"fmt"
	"slices"

	"github.com/twmb/franz-go/pkg/kmsg"

	"strandline/broker/group"
	"strandline/broker/security/audit"
	"strandline/internal/cluster"
)

// auditReset logs the moves of a commit that is a reset. codeAt returns the outcome for the commit's i-th partition.
// The offsets that stay are left out, unless all do.
func (h *Handler) auditReset(
	c call, groupID string, commit group.CommitRequest, moves []group.OffsetMove, codeAt func(i int) int16,
) {
	change := audit.Change{Group: groupID, Inferred: !commit.ByOperator}
	if kmsg.Key(c.Key) == kmsg.TxnOffsetCommit {
		change.Values = "if the transaction commits"
	}
	someMove := slices.ContainsFunc(moves, func(m group.OffsetMove) bool { return m.From != m.To })
	var lines changeLines
	for i, move := range moves {
		if someMove && move.From == move.To {
			continue
		}
		p := commit.Partitions[i]
		change.Topic = p.Topic
		lines.addPartition(codeAt(i), change, p.Partition, "%s", offsetMoveText(move))
	}
	h.writeChangeLines(c, &lines)
}

// isResetCommand reports whether a commit is that of `group reset-offsets` or the console. The table writer gives the
// same software name, but marks each of its offsets with metadata.
func isResetCommand(c call, partitions []group.CommitPartition) bool {
	return c.isCLI &&
		!slices.ContainsFunc(partitions, func(p group.CommitPartition) bool { return p.Metadata != "" })
}

func offsetMoveText(m group.OffsetMove) string {
	if m.From == cluster.NoOffset {
		return fmt.Sprintf(" to offset %d", m.To)
	}
	return fmt.Sprintf(" from offset %d to %d", m.From, m.To)
}
