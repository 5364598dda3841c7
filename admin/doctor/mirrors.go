package doctor

import (
	"fmt"
	"maps"
	"slices"
	"time"

	"strandline/admin/output"
	"strandline/broker/mirror"
	"strandline/internal/finding"
	"strandline/internal/textfile"
)

const (
	codeMirrorStopped    finding.Code = "mirror-has-stopped"
	codeMirrorCannotCopy finding.Code = "mirror-cannot-copy"
	codeMirrorIncomplete finding.Code = "mirror-is-incomplete"
	codeMirrorGap        finding.Code = "archive-has-a-gap"
	codeMirrorUndecided  finding.Code = "mirror-needs-a-decision"
)

// mirrorPatience is how long a mirror may copy nothing before that is a failure. An election at the source is shorter.
const mirrorPatience = time.Minute

// The failures among these count on a lone broker on loopback too, because the records are those of another cluster.
var mirrorKinds = []Kind{
	{codeMirrorStopped, Failure, "a mirror no longer copies a topic"},
	{codeMirrorCannotCopy, Failure, "a mirror has been unable to copy a topic for a minute"},
	{codeMirrorIncomplete, Warning, "a mirror waits, or lacks offsets, ACLs or schemas"},
	{codeMirrorGap, Warning, "the source deleted records before they were copied"},
	{codeMirrorUndecided, Warning, "a mirror keeps a topic that its source now compacts, or has deleted"},
}

// mirrorFindings are the findings about mirrors, before they have any details.
var mirrorFindings = map[finding.Code]Finding{
	codeMirrorStopped: {
		Text: "A mirror no longer copies these topics, so their new records are lost once the source deletes them.",
		Remedy: "Do what the topic's line says. " +
			"`strandline mirror failover NAME --topic TOPIC --execute` keeps a topic's records and ends its copy.",
	},
	codeMirrorCannotCopy: {
		Text: "A mirror has been unable to copy for over a minute. What the source deletes meanwhile is lost.",
		Remedy: "Mend the cause, and the copy continues by itself. `strandline mirror status` has all causes, " +
			"and `strandline mirror alter NAME` changes the source's address or login.",
	},
	codeMirrorIncomplete: {
		Text:   "A mirror does not copy everything at present.",
		Remedy: "If that lasts, mend the cause. `strandline mirror status` has all causes.",
	},
	codeMirrorGap: {
		Text: "The source deleted these offsets before the archive had copied them. " +
			"An export or a search that may touch them fails without --accept-gap.",
		Remedy: "They cannot be copied any more. To prevent more gaps, let the source keep records for longer than " +
			"an outage of the archive may last. This warning ends once retention has passed the gaps.",
	},
	codeMirrorUndecided: {
		Text:   "The source compacts or has deleted these topics. Their records stay here until you decide.",
		Remedy: "Take one of the choices in the topic's line.",
	},
}

// ExamineMirrors applies only the checks of mirrors.
func ExamineMirrors(mirrors []mirror.Status) (findings []Finding) {
	e := &examination{Facts: &Facts{Mirrors: mirrors}, found: map[finding.Code]Finding{}}
	e.checkMirrors()
	for _, kind := range mirrorKinds {
		if f, found := e.found[kind.Code]; found {
			f.Level = kind.Level
			findings = append(findings, f)
		}
	}
	return findings
}

func (e *examination) checkMirrors() {
	if e.MirrorsError != "" {
		e.skip(Unchecked{Subject: "mirrors", Reason: e.MirrorsError})
	}
	for _, m := range e.Mirrors {
		for _, p := range m.Problems {
			code := codeMirrorIncomplete
			if mirror.NeedsDecision(p) {
				code = codeMirrorUndecided
			} else if mirror.BlocksRecords(p) && m.BlockedSeconds > mirrorPatience.Seconds() {
				code = codeMirrorCannotCopy
			}
			e.addMirrorDetail(code, fmt.Sprintf("Mirror %s: %s", m.Name, p.Text), p.Topics...)
		}
		waits := func(t mirror.TopicStatus) bool { return t.State == mirror.TopicWaiting }
		isStuck := func(t mirror.TopicStatus) bool { return t.StalledSeconds > mirrorPatience.Seconds() }
		e.addMirrorTopics(codeMirrorStopped, m, "has stopped copying", func(t mirror.TopicStatus) bool {
			return t.State == mirror.TopicStopped || t.State == mirror.TopicDetached
		})
		e.addMirrorTopics(codeMirrorCannotCopy, m, "cannot copy", func(t mirror.TopicStatus) bool {
			return waits(t) && isStuck(t)
		})
		e.addMirrorTopics(codeMirrorIncomplete, m, "waits to copy", func(t mirror.TopicStatus) bool {
			return waits(t) && !isStuck(t)
		})
		for _, t := range m.Topics {
			if gaps := t.GapsInLog(); len(gaps) > 0 {
				e.addMirrorDetail(codeMirrorGap, fmt.Sprintf("Topic %s lacks the offsets %s", t.Name, gaps), t.Name)
			}
		}
	}
}

// addMirrorTopics adds one detail for each reason of the topics that match, because a source that is down gives all
// topics the same reason.
func (e *examination) addMirrorTopics(
	code finding.Code, m mirror.Status, verb string, match func(mirror.TopicStatus) bool,
) {
	byReason := map[string][]string{}
	for _, t := range m.Topics {
		if match(t) {
			byReason[t.Reason] = append(byReason[t.Reason], t.Name)
		}
	}
	for _, reason := range slices.Sorted(maps.Keys(byReason)) {
		names := byReason[reason]
		detail := fmt.Sprintf("Mirror %s %s %s (%s): %s",
			m.Name, verb, output.Pluralize(int64(len(names)), "topic"), textfile.JoinFirst(names, shownNames), reason)
		e.addMirrorDetail(code, detail, names...)
	}
}

func (e *examination) addMirrorDetail(code finding.Code, detail string, topics ...string) {
	f, found := e.found[code]
	if !found {
		f = mirrorFindings[code]
		f.Code = code
	}
	f.Details = append(f.Details, detail)
	f.Topics = slices.Compact(slices.Sorted(slices.Values(append(f.Topics, topics...))))
	e.found[code] = f
}

// mirrorsWithoutTopics returns a copy of the mirrors without some topics, and without the problems of only those.
func mirrorsWithoutTopics(mirrors []mirror.Status, drop func(name string) bool) (rest []mirror.Status) {
	for _, m := range mirrors {
		m.Topics = slices.DeleteFunc(slices.Clone(m.Topics), func(t mirror.TopicStatus) bool { return drop(t.Name) })
		m.Problems = slices.DeleteFunc(slices.Clone(m.Problems), func(p finding.Finding) bool {
			return len(p.Topics) > 0 && !slices.ContainsFunc(p.Topics, func(name string) bool { return !drop(name) })
		})
		rest = append(rest, m)
	}
	return rest
}
