package group

import (
	"context"
	"slices"
	"strings"
	"time"

	"strandline/admin/client"
)

// Table returns the topic name if the group tracks the progress of that topic's Iceberg table writer, or "" otherwise.
// The writer commits offsets for that topic only, and never joins the group.
func (g *Group) Table() string {
	topic, named := strings.CutPrefix(g.Group, client.TableWriterGroupID(""))
	topic, _, _ = strings.Cut(topic, ":") // drop the --group-suffix of `table run`
	if !named || g.State != "Empty" || g.IsShare() ||
		slices.ContainsFunc(g.Offsets, func(o Offset) bool { return o.Topic != topic }) {
		return ""
	}
	return topic
}

// HideUnauthorizedTableGroups removes the groups of Iceberg table writers whose topic the caller may not describe,
// because the group name reveals the topic. A group with visible offsets always stays. On an error, all unverified
// groups are removed.
func HideUnauthorizedTableGroups(
	ctx context.Context, conn *client.Connection, wait time.Duration, groups []Group,
) ([]Group, error) {
	doubtful := func(g Group) bool { return g.Table() != "" && len(g.Offsets) == 0 }
	if !slices.ContainsFunc(groups, doubtful) {
		return groups, nil
	}
	ctx, cancel := context.WithTimeout(ctx, wait)
	defer cancel()
	// list all topics, because naming a forbidden topic would add a denial to the audit log
	meta, err := conn.Admin().Metadata(ctx)
	return slices.DeleteFunc(groups,
		func(g Group) bool { return doubtful(g) && !meta.Topics.Has(g.Table()) }), noResponseError(err, "a broker")
}

// ShownState returns the group's state, or "Table" for a table writer's group, which never has members.
func (g *Group) ShownState() string {
	if g.Table() != "" {
		return "Table"
	}
	return g.State
}
