package topic

import (
	"context"
	"sync"

	"github.com/twmb/franz-go/pkg/kadm"

	"strandline/admin/client"
	"strandline/admin/group"
	"strandline/admin/output"
)

// Use says who reads a topic, and when it was last written.
type Use struct {
	// Groups has the readers that the user may see. GroupsError says why some of those may be missing.
	Groups      []Reader `json:"groups"`
	GroupsError string   `json:"groupsError,omitempty"`
	// LastWriteMs is the highest timestamp of a record. It is null if there is none, or if LastWriteError is set.
	LastWriteMs    output.OptionalInt `json:"lastWriteMs"`
	LastWriteError string             `json:"lastWriteError,omitempty"`
}

// Reader is a group with its lag in one topic.
type Reader struct {
	Group string             `json:"group"`
	State string             `json:"state"`
	Lag   output.OptionalInt `json:"lag"`
	// LagAtLeast says that Lag leaves out partitions whose lag is unknown, or that have no commit.
	LagAtLeast bool `json:"lagAtLeast,omitempty"`
}

// ReadUse waits only briefly for each broker, because a topic is often described while some are down.
func ReadUse(ctx context.Context, c *client.Flags, name string) Use {
	use := Use{Groups: []Reader{}}
	wait := min(group.ConsoleStepTimeout, c.Timeout/8)
	err := c.WithConn(ctx, func(ctx context.Context, conn *client.Connection) error {
		var asking sync.WaitGroup
		defer asking.Wait()
		asking.Go(func() {
			ctx, cancel := context.WithTimeout(ctx, 2*wait)
			defer cancel()
			use.setLastWrite(conn.Admin().ListMaxTimestampOffsets(ctx, name))
		})
		groups, err := group.ListWithLag(ctx, conn, wait)
		use.setGroups(name, groups, err)
		return nil
	})
	if err != nil {
		use.GroupsError, use.LastWriteError = client.ExplainError(err), client.ExplainError(err)
	}
	return use
}

func (u *Use) setLastWrite(newest kadm.ListedOffsets, err error) {
	if err != nil || newest.Error() != nil {
		u.LastWriteError = "not every leader has answered"
		return
	}
	newest.Each(func(o kadm.ListedOffset) {
		if o.Timestamp >= u.LastWriteMs.N {
			u.LastWriteMs = output.IntOf(o.Timestamp)
		}
	})
}

func (u *Use) setGroups(topic string, groups []group.Group, gap error) {
	readers, unknown := group.ReadersOf(groups, topic)
	for _, g := range readers {
		u.Groups = append(u.Groups, Reader{g.Group, g.State, g.Lag(), g.LeftOut() != "" || g.LagProblem() != ""})
	}
	if gap != nil {
		u.GroupsError = client.ExplainError(gap)
	} else if len(unknown) > 0 {
		u.GroupsError = unknown[0].LagProblem()
	}
}
