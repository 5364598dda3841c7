package topic

import (
	"context"
	"sync"

	"github.com/twmb/franz-go/pkg/kadm"

	"strandline/admin/client"
	"strandline/admin/group"
	"strandline/admin/output"
)

// idleReadersShown is few, because throw-away groups pile up for as long as their offsets stay.
const idleReadersShown = 5

// Use says who reads a topic, and how new its records are.
type Use struct {
	// Groups has the readers that the user may see. GroupsError says why some of those may be missing.
	Groups      []Reader `json:"groups"`
	GroupsError string   `json:"groupsError,omitempty"`
	// OmittedGroups counts the readers without members that Groups leaves out.
	OmittedGroups int `json:"-"`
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
	// BeyondEnd counts the partitions in which the group has committed beyond the log's end.
	BeyondEnd int `json:"partitionsBeyondEnd,omitempty"`
}

// ReadUse waits only briefly for each broker, because a topic is often described while some are down. It omits all but
// a few of the readers without members, unless the output is JSON.
func ReadUse(ctx context.Context, c *client.Flags, name string) Use {
	idleMax := idleReadersShown
	if c.JSON() {
		idleMax = group.AllIdle
	}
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
		use.setGroups(group.FindReaders(ctx, conn, wait, name, idleMax))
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

func (u *Use) setGroups(readers group.Readers) {
	for _, g := range readers.Groups {
		u.Groups = append(u.Groups, Reader{
			Group:      g.Group,
			State:      g.State,
			Lag:        g.Lag(),
			LagAtLeast: g.LeftOut() != "" || g.LagProblem() != "",
			BeyondEnd:  g.BeyondEnd(),
		})
	}
	u.OmittedGroups = readers.Omitted
	if readers.Gap != nil {
		u.GroupsError = client.ExplainError(readers.Gap)
	}
}
