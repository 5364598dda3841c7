package recovery

import (
	"slices"
	"strings"

	"strandline/internal/finding"
)

// Hiding returns a copy of p without the topics that the caller is not authorized to see. Data losses and blocking
// problems of those topics are kept in redacted form, because they determine whether the recovery can run.
func (p Progress) Hiding(hides finding.Filter) any {
	if hides == nil {
		return p
	}
	if !p.refusedLoss {
		p.Error = hides.RedactText("recovery-has-stopped", p.Error)
	}
	if p.Plan == nil {
		return p
	}
	plan := *p.Plan // the run keeps the original for other callers
	plan.Topics = slices.DeleteFunc(slices.Clone(plan.Topics), func(t PlanTopic) bool { return hides(t.Name) })
	plan.Inheritors = slices.DeleteFunc(slices.Clone(plan.Inheritors), func(t InheritingTopic) bool {
		return hides(t.Name)
	})
	plan.Lost = slices.Clone(plan.Lost)
	for i, loss := range plan.Lost {
		plan.Lost[i] = Loss{Finding: hides.Redact(loss.Finding)}
		if r := loss.Records; r != nil && !hides(r.Topic) {
			plan.Lost[i].Records, plan.Lost[i].Text = r, r.text()
		}
	}
	plan.LeftOut.ACLs = nil
	plan.RefilledGroups = nil
	plan.RaisedGroups = nil
	plan.Obstacles = finding.Texts(hides.RedactAll(plan.obstacles))
	plan.Findings = nil
	for _, f := range p.Plan.Findings {
		plan.Findings = append(plan.Findings, PlanFinding{hides.Redact(f.Finding), f.Level})
	}
	if plan.HiddenTopics = len(p.Plan.Topics) - len(plan.Topics); plan.HiddenTopics > 0 {
		hidden := withText(newFinding("topics-are-hidden"),
			"the recovery also covers topics that you may not describe (topics: %d)", plan.HiddenTopics)
		plan.Findings = append(plan.Findings, PlanFinding{hidden, Warning})
	}
	plan.Findings = slices.CompactFunc(plan.Findings, func(a, b PlanFinding) bool { return a.Text == b.Text })
	plan.Warnings = []string{}
	for _, f := range plan.Findings {
		plan.Warnings = append(plan.Warnings, f.Text)
	}
	p.Plan = &plan
	if len(plan.Obstacles) > 0 {
		p.Error = strings.Join(plan.Obstacles, "\n")
	}
	return p
}
