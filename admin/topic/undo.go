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
	"strandline/metadata/config"
)

// Undo says whether and how a deletion can be undone. The zero value means that the broker did not say.
type Undo struct {
	report.Undo
	// Until is when the window ends. It is zero in a preview, and if the deletion cannot be undone.
	Until time.Time
	// Command holds the arguments of the command with which the undo begins.
	Command string
	// atRisk is set in a preview.
	atRisk recordsAtRisk
}

// Possible reports whether the deletion is reversible under the windows that the nodes reported.
func (u Undo) Possible() bool { return u.WindowMs > 0 && u.Obstacle == "" }

// Text returns sentences without the last full stop. command turns arguments into a command line.
func (u Undo) Text(command func(args string) string) string {
	terms := u.windowText(command)
	if !u.UploadsPaused {
		if u.Possible() && u.atRisk.text != "" {
			terms += ". Records that are not uploaded yet return only if their upload succeeds first: " + u.atRisk.text
		}
		return terms
	}
	text := fmt.Sprintf("uploads to the object store are paused; first mend the cause, which `%s` names",
		command("tier status"))
	if u.atRisk.text == "" {
		return text + ". If you go on, " + terms
	}
	text += ". These records are not uploaded, and cannot return: " + u.atRisk.text
	if u.atRisk.othersUploaded {
		text += ". For the uploaded records, " + terms
	}
	return text
}

// windowText says what the recovery window allows.
func (u Undo) windowText(command func(args string) string) string {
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
	promise := "this can be undone"
	if u.Unsaved != "" {
		promise = "any records that were uploaded can return"
	}
	text := fmt.Sprintf("%s %s, beginning with `%s`", promise, when, command(u.Command))
	if len(u.UnknownNodes) > 0 {
		text = fmt.Sprintf("the recovery window of nodes %v is unknown, because they are down or run an earlier "+
			"release. Only if it is no shorter there, %s", u.UnknownNodes, text)
	}
	if u.Unsaved != "" {
		return "these records were not uploaded in time, and cannot return: " + u.Unsaved + "; " + text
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
		undo = undoOfDelete(name, askUndo(ctx, conn, previewQuery(name)))
		undo.atRisk = atRiskInTopic(ctx, conn, name, undo.UploadedEnds)
		return nil
	})
	return undo, err
}

// PreviewUndo says whether the records that a change of configs discards could be restored. It reports false for a
// change that discards none.
func (s Settings) PreviewUndo(ctx context.Context, c *client.Flags, name string, change Change) (undo Undo, ok bool) {
	if len(s.shortening(change).Losses) == 0 {
		return undo, false
	}
	after, _ := s.layersAfter(change)
	_ = c.WithConn(ctx, func(ctx context.Context, conn *client.Connection) error { // the zero Undo says "unknown"
		undo = undoOfShortening(name, askUndo(ctx, conn, url.Values{"topic": {name}}), after)
		return nil
	})
	return undo, true
}

const firstLimitObstacle = "the topic is new and has uploaded nothing, so its default recovery window stays closed"

// undoOfShortening is for a change that leaves a topic with the layers after.
func undoOfShortening(name string, terms report.Undo, after config.Layers) Undo {
	terms.Compacted = config.EffectiveTopic(after).CleanupPolicy.Compact() // the new policy decides what the store keeps
	undo := undoOfTrim(name, terms)
	age := terms.AgeWithoutUploadsMs
	if undo.Possible() && age != nil && config.IsFirstLimit(after, time.Duration(*age)*time.Millisecond) {
		undo.Obstacle = firstLimitObstacle
	}
	return undo
}

// ShorterWindowAdvice says how to end the recovery window's wait, and at what price.
const ShorterWindowAdvice = "`strandline cluster config set " + config.RecoveryWindowKey + "=0` frees the space sooner, " +
	"but then no deletion in the cluster can be undone, not even an earlier one; unset the key afterwards"

// addUndo says how long the store keeps what s discards. It warns if the recovery window does not cover that, where a
// user who knows the window would expect it to.
func (s *Shortening) addUndo(undo Undo) {
	switch {
	case undo.Possible():
		s.Kept = fmt.Sprintf("the object store keeps what this change drops for %s, and the topic only grows there "+
			"meanwhile; until then, `strandline %s` can bring the records back. %s",
			units.Millis(undo.WindowMs), undo.Command, ShorterWindowAdvice)
	case undo.Obstacle != "" && (undo.Compacted || undo.AgeWithoutUploadsMs != nil):
		s.Losses = append(s.Losses, "This cannot be undone, because "+undo.Obstacle+".")
	}
}

func previewQuery(name string) url.Values { return url.Values{"topic": {name}, "preview": {"true"}} }

func undoOfDelete(name string, terms report.Undo) Undo {
	return Undo{Undo: terms, Command: "tier recover --topic " + name}
}

const compactedObstacle = "the recovery window covers a compacted topic's records only if " +
	config.RecoveryWindowKey + " is set"

// undoOfTrim is for any loss of records in a topic that stays.
func undoOfTrim(name string, terms report.Undo) Undo {
	if terms.Compacted && terms.CompactedWindowMs != nil && terms.Obstacle == "" {
		terms.WindowMs = *terms.CompactedWindowMs
		if terms.WindowMs == 0 {
			terms.Obstacle = compactedObstacle
		}
	}
	return Undo{Undo: terms, Command: "topic restore " + name}
}

// askUndo returns the zero value after any failure, because a deletion must also work on Kafka.
// It leaves most of the time to the deletion.
func askUndo(ctx context.Context, conn *client.Connection, query url.Values) (terms report.Undo) {
	ctx, cancel := context.WithTimeout(ctx, conn.Flags.Timeout/4)
	defer cancel()
	response, err := conn.FirstStatusResponse(ctx, report.UndoPath+"?"+query.Encode())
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
