package mirror

import (
	"regexp"
	"slices"
	"strings"

	"strandline/internal/finding"
)

// CodeGroupsHidden marks a source that lists only some of its groups to the mirror's user.
const CodeGroupsHidden finding.Code = "source-may-hide-groups"

// ClusterRight says whether the mirror's user has Describe on the source's cluster. Without it, the source leaves out
// the groups that the user may not describe, and gives no error.
type ClusterRight int

// The answers of a source about Describe on its cluster.
const (
	RightUnknown ClusterRight = iota
	RightMissing
	RightGranted
)

// Notes returns a note unless the source is known to list all of its groups.
func (r ClusterRight) Notes() []finding.Finding {
	if r == RightGranted {
		return nil
	}
	return []finding.Finding{
		r.finding("groups and share groups that it hides lose their place here; grant Describe on its cluster and groups"),
	}
}

// Obstacles keeps a promotion from leaving hidden groups behind. An operator who selects groups says which ones matter,
// so then it is enough that each alternative of that pattern matches a listed group.
func (r ClusterRight) Obstacles(s Selection, listed []string) []finding.Finding {
	const otherwise = "or accept the loss with --allow-hidden-groups"
	if r == RightGranted {
		return nil
	}
	if s.groupsPattern == "" {
		return []finding.Finding{
			r.finding("grant Describe on its cluster and groups, name the groups that matter with `mirror alter --groups`, " +
				otherwise),
		}
	}
	for _, pattern := range alternatives(s.groupsPattern) {
		if compiled, err := matchWhole(pattern); err == nil && pattern != "" && pattern != "^$" &&
			!slices.ContainsFunc(listed, compiled.MatchString) {
			return []finding.Finding{
				r.finding("'" + pattern +
					"' of --groups matches none that it lists; grant Describe on those groups, change --groups, " + otherwise),
			}
		}
	}
	return nil
}

func (r ClusterRight) finding(remedy string) finding.Finding {
	if r == RightMissing {
		return Finding(
			CodeGroupsHidden,
			"the mirror's user lacks Describe on the source's cluster, so the source lists only the groups that this user may describe; %s",
			remedy,
		)
	}
	return Finding(
		"source-does-not-tell-rights",
		"the source does not tell whether the mirror's user has Describe on its cluster, so it may list only some groups; %s",
		remedy,
	)
}

// maxAlternatives bounds the work for a pattern such as (a|b)(c|d)(e|f), whose alternatives multiply.
const maxAlternatives = 4096

var (
	// literalText matches the parts of a pattern in which bars and parentheses stand for themselves.
	literalText = regexp.MustCompile(`(?s)\\Q.*?(?:\\E|$)|\\.|\[\^?\]?(?:\[:\^?\w+:\]|\\.|[^\]])*\]`)
	groupStart  = regexp.MustCompile(`^\((?:\?[^:>]*[:>])?`)
)

// alternatives splits a pattern at each bar, so a|b(c|d) gives a, b(c) and b(d). Package syntax cannot do that, because
// it merges a1|a2 into a[12].
func alternatives(pattern string) []string {
	all := []string{pattern}
	for i := 0; i < len(all) && len(all) < maxAlternatives; {
		if left, right, found := cutAtBar(all[i]); found {
			all[i] = left
			all = append(all, right)
		} else {
			i++
		}
	}
	return all
}

// cutAtBar returns a pattern with only the left side of its first bar, and with only the right side.
func cutAtBar(pattern string) (left, right string, found bool) {
	masked := literalText.ReplaceAllStringFunc(pattern, func(text string) string {
		return strings.Repeat("_", len(text))
	})
	bar := strings.IndexByte(masked, '|')
	if bar < 0 {
		return "", "", false
	}
	start := 0
	if open := unmatched(masked, bar, -1, '(', ')'); open >= 0 {
		start = open + len(groupStart.FindString(masked[open:bar]))
	}
	end := unmatched(masked, bar, 1, ')', '(')
	return pattern[:bar] + pattern[end:], pattern[:start] + pattern[bar+1:], true
}

// unmatched walks from a position in steps, and returns that of the first want without its opposite, or the one beyond
// the text.
func unmatched(text string, from, step int, want, opposite byte) int {
	for depth := 0; from >= 0 && from < len(text); from += step {
		switch text[from] {
		case opposite:
			depth++
		case want:
			if depth == 0 {
				return from
			}
			depth--
		}
	}
	return from
}

func matchWhole(pattern string) (*regexp.Regexp, error) {
	return regexp.Compile("^(?s:" + pattern + ")$")
}
