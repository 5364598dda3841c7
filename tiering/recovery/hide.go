package recovery

import (
	"fmt"
	"regexp"
	"slices"
	"strings"
)

// hiddenText stands for a sentence that names a hidden topic.
const hiddenText = "(this concerns a topic that you may not describe)"

// Hiding returns the progress without the topics for which hides is true. Their losses and
// obstacles stay, without detail, since these decide whether the plan can be carried out.
func (p Progress) Hiding(hides func(topic string) bool) any {
	if p.Plan == nil { // objects have ids in their keys, so only a plan knows names
		return p
	}
	hidden := hiddenNames{}
	for _, name := range p.Plan.known {
		if name != "" && hides(name) {
			hidden[name] = true
		}
	}
	if len(hidden) == 0 {
		return p
	}
	plan := *p.Plan // the run keeps the original for other callers
	plan.Topics = slices.DeleteFunc(slices.Clone(plan.Topics), func(t PlanTopic) bool { return hidden[t.Name] })
	plan.Inheritors = slices.DeleteFunc(slices.Clone(plan.Inheritors), func(t Inheritor) bool { return hidden[t.Name] })
	plan.Lost = slices.Clone(plan.Lost)
	for i, loss := range plan.Lost {
		if hidden.in(loss.Text) || loss.Records != nil && hidden[loss.Records.Topic] {
			plan.Lost[i] = Loss{Text: hiddenText}
		}
	}
	plan.LeftOut.ACLs = slices.DeleteFunc(slices.Clone(plan.LeftOut.ACLs), hidden.in)
	plan.Obstacles, plan.Warnings = hidden.replace(plan.Obstacles), hidden.replace(plan.Warnings)
	if plan.HiddenTopics = len(p.Plan.Topics) - len(plan.Topics); plan.HiddenTopics > 0 {
		plan.Warnings = append(plan.Warnings, fmt.Sprintf("the recovery also covers topics that you may not describe (topics: %d)", plan.HiddenTopics))
	}
	p.Plan, p.Error = &plan, strings.Join(hidden.replace(strings.Split(p.Error, "\n")), "\n")
	return p
}

type hiddenNames map[string]bool

var (
	word            = regexp.MustCompile(`[a-zA-Z0-9._-]+`)
	partitionNumber = regexp.MustCompile(`-\d+$`)
)

// in reports whether a text has one of the names, alone or as a partition's. A name that is
// also a plain word hides too much, which is the safe side.
func (h hiddenNames) in(text string) bool {
	return slices.ContainsFunc(word.FindAllString(text, -1), func(w string) bool {
		bare := strings.TrimSuffix(w, ".")
		return h[w] || h[bare] || h[partitionNumber.ReplaceAllString(bare, "")]
	})
}

// replace returns the texts, with one hiddenText for all that have a name.
func (h hiddenNames) replace(texts []string) []string {
	shown := slices.DeleteFunc(slices.Clone(texts), h.in)
	if len(shown) < len(texts) {
		shown = append(shown, hiddenText)
	}
	return shown
}
