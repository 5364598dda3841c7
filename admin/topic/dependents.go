package topic

import (
	"context"
	"slices"
	"time"

	"strandline/admin/client"
	"strandline/admin/group"
)

// DeletionWarnings names the groups that depend on a topic, and says what an archive would lose.
func DeletionWarnings(ctx context.Context, c *client.Flags, name string) (warnings []string) {
	_ = c.WithConn(ctx, func(ctx context.Context, conn *client.Connection) error { // the deletion reports a failure
		readers, gap := readersOf(ctx, conn, c.Timeout/8, name)
		queues, allQueues := queuesWithState(ctx, conn, c.Timeout/8)
		warnings = deletionWarnings(name, readers, queues, gap == nil)
		if gap == nil && !allQueues {
			warnings = append(warnings, "Queues that could not be asked may send their dead letters to "+name+".")
		}
		return nil
	})
	if traits, _ := FetchTraits(ctx, c, name); traits[name].OwnRetention { // Apache Kafka has no traits
		warnings = append(warnings, "Topic "+name+" is an archive. Its mirror will copy it again, "+
			"but without the records that the source has deleted.")
	}
	return warnings
}

// deletionWarnings words the dangers of a deletion. Only the first one says that there may be more groups.
func deletionWarnings(name string, readers, queues []group.Group, complete bool) []string {
	// The members of a group that is rebalancing may have no assignment for the moment.
	isRunning := func(g group.Group) bool { return g.IsAssigned(name) || (g.State != "Empty" && g.State != "Stable") }
	running := danger{
		threatens: isRunning,
		predicate: "are running, and read " + name,
		advice:    "First stop them and the producers, which fail without the topic or create it again.",
	}
	unread := danger{
		threatens: func(g group.Group) bool { return !isRunning(g) && mayLag(g, name) },
		predicate: "have stopped reading " + name + " before its end",
		advice:    "If they need the remaining records, first let them catch up.",
	}
	deadLetters := danger{
		threatens: func(g group.Group) bool { return g.Queue != nil && g.Queue.DeadLetterTopic == name },
		predicate: "are queues that send their dead letters to " + name,
		advice:    "Without the topic, their failed records can hold them up. First change their errors.deadletterqueue.topic.name.",
	}
	return slices.Concat(
		warningsOf([]danger{running}, name, readers, complete),
		warningsOf([]danger{unread}, name, readers, true),
		warningsOf([]danger{deadLetters}, name, queues, true),
	)
}

// queuesWithState returns the share groups that the user may see. wait bounds each of two steps.
func queuesWithState(
	ctx context.Context, conn *client.Connection, wait time.Duration,
) (queues []group.Group, complete bool) {
	listing, cancel := context.WithTimeout(ctx, wait)
	defer cancel()
	queues, leaderless, err := group.ListGroups(listing, conn, group.Filter{Types: []string{"share"}})
	group.AddSharePartitionStates(ctx, conn, wait, queues)
	unanswered := slices.ContainsFunc(queues, func(g group.Group) bool { return g.IsShare() && g.Queue == nil })
	return queues, err == nil && leaderless == nil && !unanswered
}
