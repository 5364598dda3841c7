package topic

import (
	"context"
	"encoding/json"
	"fmt"
	"net/url"
	"time"

	"strandline/admin/client"
	"strandline/admin/report"
	"strandline/admin/units"
)

// Undo says whether and how a deletion can be undone. The zero value means that the broker did not say.
type Undo struct {
	report.Undo
	// Until is when the window ends. It is zero in a preview, and if the deletion cannot be undone.
	Until time.Time
	// Command holds the arguments of the command with which the undo begins.
	Command string
}

// Possible reports whether the deletion is reversible under the windows that the nodes reported.
func (u Undo) Possible() bool { return u.WindowMs > 0 && u.Obstacle == "" }

// Text returns a sentence without its full stop. command turns arguments into a command line.
func (u Undo) Text(command func(args string) string) string {
	switch {
	case u.Obstacle != "":
		return "this cannot be undone, because " + u.Obstacle
	case !u.Possible():
		return "the broker did not say whether this can be undone, so assume that it cannot"
	}
	when := "for " + units.Millis(u.WindowMs)
	if !u.Until.IsZero() {
		when = "until " + u.Until.UTC().Format(time.RFC3339)
	}
	text := fmt.Sprintf("this can be undone %s, beginning with `%s`", when, command(u.Command))
	if len(u.UnknownNodes) > 0 {
		text = fmt.Sprintf("the recovery window of nodes %v is unknown, because they are down or run an earlier "+
			"release. Only if it is no shorter there, %s", u.UnknownNodes, text)
	}
	if u.Unsaved != "" {
		text += ". These records were not uploaded in time, and cannot return: " + u.Unsaved
	}
	return text
}

// startingAt returns the Undo of a deletion that happens no earlier than the given time.
func (u Undo) startingAt(at time.Time) Undo {
	if u.Possible() {
		u.Until = time.UnixMilli(at.UnixMilli() + u.WindowMs)
	}
	return u
}

// PreviewDelete says whether the deletion of a topic could be undone.
func PreviewDelete(ctx context.Context, c *client.Flags, name string) (undo Undo, err error) {
	err = c.WithConn(ctx, func(ctx context.Context, conn *client.Connection) error {
		undo = undoOfDelete(ctx, conn, name)
		return nil
	})
	return undo, err
}

func undoOfDelete(ctx context.Context, conn *client.Connection, name string) Undo {
	return Undo{Undo: askUndo(ctx, conn, name), Command: "tier recover --topic " + name}
}

func undoOfTrim(name string, terms report.Undo) Undo {
	return Undo{Undo: terms, Command: "topic restore " + name}
}

// askUndo returns the zero value after any failure, because a deletion must also work on Kafka and on older brokers.
// It leaves most of the time to the deletion.
func askUndo(ctx context.Context, conn *client.Connection, name string) (terms report.Undo) {
	ctx, cancel := context.WithTimeout(ctx, conn.Flags.Timeout/4)
	defer cancel()
	response, err := conn.FirstStatusResponse(ctx, report.UndoPath+"?topic="+url.QueryEscape(name))
	if err != nil || json.Unmarshal(response.Body, &terms) != nil {
		return report.Undo{}
	}
	return terms
}

// prepareTrimTimeout is the least time that a connection allows a status request. The broker waits for half of it.
const prepareTrimTimeout = 10 * time.Second

// uploadFirst asks a broker to upload the records that the trim deletes. The trim goes on whatever the outcome.
func (p TrimPlan) uploadFirst(ctx context.Context, c *client.Flags) Undo {
	starts := map[int32]int64{}
	for _, cut := range p.Cuts {
		if cut.Offsets() > 0 {
			starts[cut.Partition] = cut.New
		}
	}
	encoded, _ := json.Marshal(starts) // a map of numbers always encodes
	timeout := min(c.Timeout, prepareTrimTimeout)
	query := url.Values{
		"topic":     {p.Topic},
		"starts":    {string(encoded)},
		"timeoutMs": {fmt.Sprint(timeout.Milliseconds())},
	}
	var terms report.Undo
	if len(starts) == 0 || c.GetStatusFromOneBroker(ctx, report.PrepareTrimPath+"?"+query.Encode(), &terms) != nil {
		return Undo{}
	}
	return undoOfTrim(p.Topic, terms).startingAt(time.Now())
}
