package topic

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"net/http"
	"net/url"
	"strings"
	"time"

	"strandline/admin/client"
	"strandline/admin/output"
	"strandline/admin/report"
	"strandline/internal/chans"
)

// continuePause lies between two requests for an unfinished answer.
const continuePause = 20 * time.Millisecond

// ErrNoHistory says that a broker does not know the requests about the ages of records.
var ErrNoHistory = errors.New("the broker is no Strandline broker, or one before 0.17")

// History says how far back a topic goes. A time is null if there is no such record, and all is null if Unknown is set.
type History struct {
	OldestMs output.OptionalInt `json:"oldestMs"`
	// OldestOrLater says that OldestMs is only a bound. OldestAtLatestMs is then the other one, if that is known.
	OldestOrLater    bool  `json:"oldestOrLater,omitempty"`
	OldestAtLatestMs int64 `json:"oldestAtLatestMs,omitempty"`
	// OldestOrEarlier says that a record may be older than OldestMs. It can come together with OldestOrLater.
	OldestOrEarlier bool               `json:"oldestOrEarlier,omitempty"`
	OnDisksSinceMs  output.OptionalInt `json:"onDisksSinceMs"`
	// RemoteOnlyBytes is also null without Describe on the cluster.
	RemoteOnlyBytes output.OptionalInt `json:"remoteOnlyBytes"`
	// Unknown says why the history could not be read.
	Unknown string `json:"historyError,omitempty"`
}

// OldestDoubt says why OldestMs is not exact, or returns "".
func (h History) OldestDoubt() string {
	var doubts []string
	if h.OldestOrLater {
		doubts = append(doubts, "the oldest object is trimmed, compacted or out of order")
	}
	if h.OldestOrEarlier {
		doubts = append(doubts, "records that were written out of order may be older")
	}
	return strings.Join(doubts, ", and ")
}

// Histories holds the histories of topics, or the error with which they could not be read.
type Histories struct {
	answer report.Histories
	Err    error
}

// FetchHistories reads the history of a topic, or of all topics if name is "". A leader reads a large catalog in parts
// when it is first asked, so the request is repeated for as long as patience allows.
func FetchHistories(ctx context.Context, c *client.Flags, name string, patience time.Duration) (h Histories) {
	h.answer, h.Err = askUntilFinished(ctx, c, report.HistoryPath+"?topic="+url.QueryEscape(name), patience,
		func(answer report.Histories) bool { return answer.Unfinished })
	return h
}

// Of returns a topic's history.
func (h Histories) Of(name string) History {
	found, known := h.answer.Topics[name]
	switch {
	case h.Err != nil:
		return History{Unknown: client.ExplainError(h.Err)}
	case !known:
		return History{Unknown: gapReason(h.answer.Progress)}
	}
	history := History{
		OldestMs:         output.OptionalInt{N: found.OldestMs, OK: found.OldestMs != 0},
		OldestOrLater:    found.OldestOrLater,
		OldestAtLatestMs: found.OldestAtLatestMs,
		OldestOrEarlier:  found.OldestOrEarlier,
		OnDisksSinceMs:   output.OptionalInt{N: found.OnDisksSinceMs, OK: found.OnDisksSinceMs != 0},
	}
	if found.RemoteOnlyBytes != nil {
		history.RemoteOnlyBytes = output.IntOf(*found.RemoteOnlyBytes)
	}
	return history
}

// gapReason says why an answer lacks a partition.
func gapReason(p report.Progress) string {
	switch {
	case len(p.Unanswered) > 0:
		return fmt.Sprintf("broker %d did not answer: %s", p.Unanswered[0].Broker, p.Unanswered[0].Error)
	case p.Unfinished:
		return "the leaders are still reading the catalog and their segments; ask again"
	}
	return "not every partition has a leader that answers"
}

// askUntilFinished returns the last answer for a status path. It leaves half of the timeout to the rest of a command.
func askUntilFinished[T any](
	ctx context.Context, c *client.Flags, path string, patience time.Duration, unfinished func(T) bool,
) (answer T, err error) {
	ctx, cancel := context.WithTimeout(ctx, c.Timeout/2)
	defer cancel()
	giveUp := time.Now().Add(min(patience, c.Timeout/4))
	err = c.WithConn(ctx, func(ctx context.Context, conn *client.Connection) error {
		for {
			response, err := conn.FirstStatusResponse(ctx, path)
			if err != nil {
				return err
			}
			if response.Status != http.StatusOK {
				return errors.New(response.Error)
			}
			var latest T
			if err := json.Unmarshal(response.Body, &latest); err != nil {
				return err
			}
			answer = latest
			if !unfinished(answer) || time.Now().After(giveUp) || !chans.Sleep(ctx, continuePause) {
				return nil
			}
		}
	})
	if errors.Is(err, client.ErrStatusUnsupported) {
		err = ErrNoHistory
	}
	return answer, err
}

// TimeText formats Unix milliseconds as the flags take them.
func TimeText(ms int64) string { return time.UnixMilli(ms).UTC().Format(time.RFC3339) }
