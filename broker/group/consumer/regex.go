package consumer

import (
	"errors"
	"maps"
	"regexp/syntax"
	"slices"
	"time"

	"strandline/broker/group"
	"strandline/broker/group/roster"
	"strandline/internal/errkind"
)

// regexRefreshIntervalMin is the minimum interval between refreshes of a group's regex matches, even if topics are
// created.
const regexRefreshIntervalMin = 10 * time.Second

// regexCharsInErrorMax bounds the characters of a regex that an error message quotes.
const regexCharsInErrorMax = 200

// checkRegex refuses an invalid regular expression. It skips those already in use, which
// were checked before.
func (g *groupUpdate) checkRegex(expression string) error {
	if expression == "" || g.regexMembers[expression] > 0 {
		return nil
	}
	if _, err := CompileRegex(expression); err != nil {
		if bad := (*syntax.Error)(nil); errors.As(err, &bad) {
			err = errors.New(string(bad.Code)) // the original error quotes the whole expression
		}
		return errkind.Errorf(group.ErrInvalidRegex, "%.*q is not a valid regular expression: %w.",
			regexCharsInErrorMax, expression, err)
	}
	return nil
}

// mayRefreshRegexes reports whether regexRefreshIntervalMin has passed since the group's regexes were last matched.
func (g *groupUpdate) mayRefreshRegexes() bool {
	for _, v := range g.regexes {
		// A time in the future means that the clock was set back.
		if age := g.now.Sub(v.at); age >= 0 && age < regexRefreshIntervalMin {
			return false
		}
	}
	return true
}

// refreshRegexes matches the group's subscribed regexes against the topics if a refresh is due. It bumps the group
// epoch if the members' subscribed topics change as a result.
//
// A heartbeat calls it after computing its answer, so the next heartbeat assigns
// the matched topics. Apache Kafka matches in the background with the same
// effect, and clients rely on that order.
func (g *groupUpdate) refreshRegexes(hidden func(topic string) bool) {
	if !g.regexRefreshIsDue() {
		return
	}
	cause := g.regexRefreshCause()
	expressions := slices.Sorted(maps.Keys(g.regexMembers))
	matched, changed := matchTopics(g.Topics, expressions), false
	for _, expression := range expressions {
		if hidden != nil {
			matched[expression] = slices.DeleteFunc(matched[expression], hidden)
		}
		next := resolvedRegexValue{
			topics:  matched[expression],
			version: g.Topics.Version(),
			at:      roster.TruncateToMillis(g.now),
		}
		changed = changed || !slices.Equal(g.regexes[expression].topics, next.topics)
		g.putRecord(recordResolvedRegex, expression, next)
	}
	if changed || g.targetIsStale() {
		g.bumpEpoch(cause)
	} else {
		g.bumpEpoch()
	}
}

// regexRefreshCause names a member whose regex is not resolved yet. Without one, only the topics can have changed.
func (g *groupUpdate) regexRefreshCause() group.RebalanceCause {
	for _, id := range g.MemberIDs() {
		m := g.Members[id]
		if _, resolved := g.regexes[m.subscribedRegex()]; !resolved && m.subscribedRegex() != "" {
			return m.cause(group.RegexResolved, "")
		}
	}
	return group.RebalanceCause{Kind: group.TopicsChanged}
}

// targetIsStale reports whether the target assignment gives a member a topic that it no longer subscribes to. That
// happens when the member's new regex matches no topic.
func (g *groupUpdate) targetIsStale() bool {
	if g.Target.Epoch < g.Epoch {
		return false // a new target is due anyway
	}
	topics := roster.CacheTopics(g.Topics)
	for id, m := range g.Members {
		for _, t := range g.Targets[id].List() {
			if !g.subscribesTo(topics, m, t.Topic) {
				return true
			}
		}
	}
	return false
}

// dropRegex deletes the matches of an expression that no member uses.
func (g *groupUpdate) dropRegex(expression string) {
	if _, ok := g.regexes[expression]; ok && g.regexMembers[expression] == 0 {
		g.putRecord(recordResolvedRegex, expression, nil)
	}
}

// regexRefreshIsDue reports whether an expression is new, a topic was created or an ACL changed
// since the last matching, or the refresh interval has passed.
func (g *groupUpdate) regexRefreshIsDue() bool {
	for expression := range g.regexMembers {
		v, matched := g.regexes[expression]
		if !matched || v.version < g.Topics.CreatedVersion() || !g.now.Before(v.at.Add(g.Config.RegexRefreshInterval)) {
			return true
		}
	}
	return false
}
