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
	return []finding.Finding{r.finding("groups and share groups that it hides lose their place here; grant Describe on its cluster and groups")}
}

// Obstacles keeps a promotion from leaving hidden groups behind. An operator who selects groups says which ones matter,
// so then it is enough that each alternative of that pattern matches a listed group.
func (r ClusterRight) Obstacles(s Selection, listed []string) []finding.Finding {
	const otherwise = "or accept the loss with --allow-hidden-groups"
	if r == RightGranted {
		return nil
	}
	if s.groupsPattern == "" {
		return []finding.Finding{r.finding("grant Describe on its cluster and groups, name the groups that matter with `mirror alter --groups`, " + otherwise)}
	}
	for _, pattern := range alternatives(s.groupsPattern) {
		if compiled, err := matchWhole(pattern); err == nil && pattern != "" && pattern != "^$" && !slices.ContainsFunc(listed, compiled.MatchString) {
			return []finding.Finding{r.finding("'" + pattern + "' of --groups matches none that it lists; grant Describe on those groups, change --groups, " + otherwise)}
		}
	}
	return nil
}

func (r ClusterRight) finding(remedy string) finding.Finding {
	if r == RightMissing {
		return Finding(CodeGroupsHidden, "the mirror's user lacks Describe on the source's cluster, so the source lists only the groups that this user may describe; %s", remedy)
	}
	return Finding("source-does-not-tell-rights", "the source does not tell whether the mirror's user has Describe on its cluster, so it may list only some groups; %s", remedy)
}

// alternatives splits a pattern such as a|b.* at each bar. It leaves a pattern whole in which a bar could mean something else.
func alternatives(pattern string) []string {
	if strings.ContainsAny(pattern, "([") || strings.Contains(pattern, `\|`) || strings.Contains(pattern, `\Q`) {
		return []string{pattern}
	}
	return strings.Split(pattern, "|")
}

func matchWhole(pattern string) (*regexp.Regexp, error) {
	return regexp.Compile("^(?s:" + pattern + ")$")
}
