package doctor

import (
	"slices"

	"strandline/internal/finding"
)

// addCase notes one reason for the finding, such as one partition's error. Each of causes is the code of a finding
// whose remedy would end this case too. A case without causes needs the finding's own remedy.
func (f *Finding) addCase(causes ...finding.Code) { f.cases = append(f.cases, causes) }

// linkToCauses sets CausedBy of each finding whose cases all follow from others in the list. The list has no ignored
// findings, so an effect of an accepted risk is shown in full.
func linkToCauses(findings []Finding) {
	byCode := map[finding.Code]*Finding{}
	for i := range findings {
		byCode[findings[i].Code] = &findings[i]
	}
	root := func(f *Finding) *Finding {
		for f.CausedBy != "" {
			f = byCode[f.CausedBy]
		}
		return f
	}
	for i := range findings {
		effect := &findings[i]
		effect.CausedBy = effect.firstCause(func(code finding.Code) bool {
			cause := byCode[code]
			// Two findings that explained each other would both be hidden, and so would a failure below a warning.
			return cause != nil && root(cause) != effect && (cause.Level == Failure || effect.Level == Warning)
		})
	}
	for i := range findings {
		if effect := &findings[i]; effect.CausedBy != "" {
			effect.CausedBy = root(effect).Code
		}
	}
}

// firstCause returns the cause of the first case, or "" unless each case has a cause that applies.
func (f *Finding) firstCause(applies func(finding.Code) bool) finding.Code {
	var first finding.Code
	for i, causes := range f.cases {
		at := slices.IndexFunc(causes, applies)
		if at < 0 {
			return ""
		}
		if i == 0 {
			first = causes[at]
		}
	}
	return first
}

// Cause is a finding as people are shown it: in full, with one line for each finding that follows from it.
type Cause struct {
	Finding
	Effects []Finding
}

// Causes folds the findings, in their order.
func (r Report) Causes() (causes []Cause) {
	for _, f := range r.Findings {
		if f.CausedBy == "" {
			effects := slices.DeleteFunc(
				slices.Clone(r.Findings),
				func(other Finding) bool { return other.CausedBy != f.Code },
			)
			causes = append(causes, Cause{f, effects})
		}
	}
	return causes
}

// Lines says in a few lines what the cause affects, and what follows from it.
func (c Cause) Lines() []string {
	lines := c.Finding.Lines()
	for _, effect := range c.Effects {
		name := string(effect.Code)
		if len(effect.Topics) > 0 {
			name += " (" + topicsText(effect.Topics) + ")"
		}
		lines = append(lines, "also causes "+name+": "+effect.Text)
	}
	return lines
}
