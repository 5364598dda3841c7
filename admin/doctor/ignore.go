package doctor

import (
	"slices"

	"strandline/admin/report"
	"strandline/internal/finding"
	"strandline/metadata/access"
)

// Acceptance is one --ignore. Without a Topic, it accepts the whole finding.
type Acceptance struct {
	Code  finding.Code
	Topic string
}

// split divides a finding into what is still open and what is accepted. Either may be nil.
func (e *examination) split(f Finding, ignore []Acceptance) (open, accepted *Finding) {
	if slices.Contains(ignore, Acceptance{Code: f.Code}) {
		return nil, &f
	}
	isAccepted := func(topic string) bool { return slices.Contains(ignore, Acceptance{f.Code, topic}) }
	topics := slices.DeleteFunc(slices.Clone(f.Topics), func(topic string) bool { return !isAccepted(topic) })
	if len(topics) == 0 {
		return &f, nil
	}
	// A finding's counts and its remedy depend on its topics, so it is made again without the accepted ones.
	rest, remains := runChecks(e.withoutTopics(isAccepted)).found[f.Code]
	if !remains {
		return nil, &f
	}
	rest.Level = f.Level
	return &rest, &Finding{Code: f.Code, Level: f.Level, Text: f.Text, Topics: topics, Remedy: f.Remedy}
}

func (f *Facts) withoutTopics(drop func(name string) bool) *Facts {
	rest := *f
	rest.Topics = slices.DeleteFunc(slices.Clone(f.Topics), func(t Topic) bool { return drop(t.Name) })
	rest.EveryonesACLs = slices.DeleteFunc(slices.Clone(f.EveryonesACLs), func(a access.ACL) bool {
		return isOfOneTopic(a) && drop(a.Name)
	})
	rest.Mirrors = mirrorsWithoutTopics(f.Mirrors, drop)
	if f.Tier != nil {
		rest.Tier = new(*f.Tier)
		rest.Tier.Partitions = slices.DeleteFunc(slices.Clone(f.Tier.Partitions), func(p report.TierPartition) bool {
			return drop(p.Topic)
		})
	}
	return &rest
}
