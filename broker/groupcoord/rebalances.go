package groupcoord

import (
	"fmt"
	"strings"
	"time"

	"strandline/broker/coordruntime"
	"strandline/broker/group"
)

const (
	// rebalanceLogInterval is the least time between two lines for the same group and kind of reason.
	rebalanceLogInterval = time.Minute
	// rebalanceLinesMax caps the lines of all groups in one interval. Departures have a cap of their own, so that many
	// starting consumers cannot hide a failing one.
	rebalanceLinesMax = 50
	// clientTextBytesMax bounds each text from a client that is logged or remembered. Kafka's Java client cuts its
	// reasons to the same length.
	clientTextBytesMax = 255
)

// RecentRebalances returns what this broker remembers of a group's rebalances, or false if it is not the group's
// coordinator. It never waits for a disk. Callers must not modify what the result points to.
func (g *Groups) RecentRebalances(groupID string) (RecentRebalances, bool) {
	p, err := g.offsetsPartitionFor(groupID)
	if err != nil {
		return RecentRebalances{}, false
	}
	return g.history.recent(g.cfg.Now(), p, groupID)
}

// reportRebalance counts, remembers and logs the causes of one event, once its records are committed. They count as
// one rebalance at most.
func (s *shard) reportRebalance(tx *coordruntime.Tx, e *groupEntry, causes []group.RebalanceCause) {
	if len(causes) == 0 {
		return
	}
	typ := e.group.Listing().Type
	rebalances := make([]Rebalance, len(causes))
	begun := false
	for i, c := range causes {
		c.MemberID = boundedText(c.MemberID)
		c.Client.ID = boundedText(c.Client.ID)
		c.ClientReason = boundedText(c.ClientReason)
		c.Ongoing = c.Ongoing || begun
		begun = begun || !c.Ongoing
		rebalances[i] = Rebalance{RebalanceCause: c, At: s.now, GroupType: typ}
	}
	tx.AfterCommit(func(err error) {
		if err != nil {
			return
		}
		if begun {
			s.g.counts.countRebalance(typ)
		}
		for _, r := range rebalances {
			recent := s.g.history.add(s.partition, e.id, r)
			s.g.logRebalance(e.id, r, recent)
		}
	})
}

func (g *Groups) logRebalance(id string, r Rebalance, recent int64) {
	limit := &g.rebalanceLines
	if r.Kind.IsDeparture() {
		limit = &g.departureLines
	}
	suppressed, ok := limit.AllowWithCount(string(r.Kind)+" "+id, rebalanceLogInterval)
	if !ok {
		return
	}
	attrs := []any{"group", boundedText(id), "type", string(r.GroupType), "reason", r.Kind.Text()}
	if r.MemberID != "" {
		attrs = append(attrs, "member", r.MemberID, "client_id", r.Client.ID, "host", r.Client.Host)
	}
	if r.ClientReason != "" {
		attrs = append(attrs, "client_reason", r.ClientReason)
	}
	attrs = append(attrs, "recent_rebalances", recent)
	if suppressed > 0 {
		attrs = append(attrs, "suppressed", suppressed)
	}
	g.cfg.Logger.Info("a group rebalances", attrs...)
}

// logOversizedGroup names the remedy for a group whose records take more bytes than a batch may have. Its clients get
// only UNKNOWN_SERVER_ERROR, and each of their rebalances fails in the same way.
func (g *Groups) logOversizedGroup(id string, err *coordruntime.TooLargeError) {
	if !g.oversizedLines.Allow(id, rebalanceLogInterval) {
		return
	}
	// Twice the size leaves room for the batch's headers, and for the group to grow.
	remedy := fmt.Sprintf("strandline topic alter %s --config max.message.bytes=%d", Topic, 2*err.Bytes)
	g.cfg.Logger.Error("a group is too large to be stored, so it cannot finish a rebalance; raise the limit",
		"group", boundedText(id), "remedy", remedy, "error", err)
}

// boundedText returns a copy of text, cut after clientTextBytesMax bytes.
func boundedText(text string) string {
	if len(text) <= clientTextBytesMax {
		return strings.Clone(text)
	}
	return strings.ToValidUTF8(text[:clientTextBytesMax], "") + "..."
}
