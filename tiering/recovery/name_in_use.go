package recovery

import (
	"fmt"
	"time"

	"strandline/internal/cluster"
	"strandline/internal/textfile"
	"strandline/tiering/history"
)

// waysPastNameInUse names the remedies for a topic whose name another topic has, first those that delete nothing.
func (p *planner) waysPastNameInUse(t *foundTopic) (text string) {
	if command, possible := p.restoreCommand(t); possible {
		text = fmt.Sprintf("To keep both, copy the old records to a new topic, where they get new offsets: `%s`. ", command)
	}
	if !p.isRequested(t) {
		text += "To recover the other topics first, name them with --topic. "
	}
	// Once the operator has deleted the existing topic, the name would choose that one, as the last deleted.
	return text + fmt.Sprintf("Getting the old topic itself back costs all records of the present one, "+
		`unless you export them as in "A client has created the topic again" in docs/undo.md. `+
		"Stop its clients and run `strandline topic delete %s`. Then --topic %s brings back %s",
		t.Name, t.ID, t.description())
}

// restoreCommand returns the command that copies all of a topic's uploaded records to a free name.
func (p *planner) restoreCommand(t *foundTopic) (_ string, possible bool) {
	asOfMs := p.lastMomentMs(t)
	if len(p.storeScan.topics[t.ID]) == 0 || asOfMs == 0 {
		return "", false
	}
	flags := "--as-of " + history.TimeText(asOfMs)
	// A leader whose clock is ahead dates its last manifest after the deletion. A compacted topic refuses --until.
	if !history.SetsCompact(t.own) {
		flags += " --until now"
	}
	if p.plan.TakesOverFrom != "" { // the command reads another cluster's store only if it is named
		flags += " --set " + textfile.ShellQuote("remote.store.url="+p.storeURL)
	}
	return fmt.Sprintf("strandline topic restore %s %s --to %s --execute", t.ID, flags, p.freeNameForCopy(t.Name)), true
}

// lastMomentMs returns a time at which the store shows a topic as it was at its end, or 0. The catalog, the saved
// settings and each final manifest date a deletion, and `topic restore` refuses a time from the earliest of them on.
func (p *planner) lastMomentMs(t *foundTopic) int64 {
	if t.deletedMs == 0 {
		if t.manifest == nil {
			return 0
		}
		return t.manifest.CreatedMs
	}
	goneMs := t.deletedMs
	if t.settingsDeletedMs != 0 {
		goneMs = min(goneMs, t.settingsDeletedMs)
	}
	for _, part := range p.storeScan.topics[t.ID] {
		if part.Final != nil {
			goneMs = min(goneMs, part.Final.CreatedMs)
		}
	}
	return goneMs - 1
}

func (p *planner) freeNameForCopy(name string) string {
	for n, suffix := 2, "-restored"; ; n, suffix = n+1, fmt.Sprint("-restored-", n) {
		candidate := name[:min(len(name), cluster.MaxTopicNameLength-len(suffix))] + suffix
		if _, inUse := p.img.Topic(candidate); !inUse {
			return candidate
		}
	}
}

// description tells a topic from the others that had its name.
func (t *foundTopic) description() string {
	if t.deletedMs == 0 {
		return "the old topic"
	}
	return "the topic that was deleted at " + time.UnixMilli(t.deletedMs).UTC().Format(time.RFC3339)
}
