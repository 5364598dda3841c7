package doctor

import (
	"regexp"
	"strconv"
	"testing"

	"github.com/stretchr/testify/require"

	"strandline/admin/report"
	"strandline/internal/finding"
	"strandline/metadata/config"
)

func remedyOf(f *Facts, code finding.Code) string {
	for _, found := range Examine(f, nil).Findings {
		if found.Code == code {
			return found.Remedy
		}
	}
	return ""
}

func TestTheLongestRetentionOfOffsetsCounts(t *testing.T) {
	facts := sound(3)
	on(ids{1, 2}, offsetsKey+"=60")(facts)
	require.Empty(t, remedyOf(facts, codeOffsetsExpire))
	on(ids{3}, offsetsKey+"=60")(facts)
	require.NotEmpty(t, remedyOf(facts, codeOffsetsExpire))
}

func TestNoStepOfTheRemedyShortensRetention(t *testing.T) {
	const key = "log.retention.ms"
	command := regexp.MustCompile(`config (?:set ` + key + `=(-?\d+)|unset ` + key + ` --node (\d))`)
	// A broker's file, and its value from --node.
	choices := [][2]string{{"1", ""}, {"7", ""}, {"1", "5"}, {"1", "-1"}, {"9", "3"}}
	for n := range 125 {
		facts, shared := sound(3), map[string]string{}
		for i, choice := range [][2]string{choices[n%5], choices[n/5%5], choices[n/25]} {
			layers := facts.Nodes[i].Config
			layers.Static[key] = choice[0]
			layers.Cluster = shared
			if choice[1] != "" {
				layers.Broker = map[string]string{key: choice[1]}
			}
		}
		applied := func() (all []config.Limit) {
			limits := (&examination{Facts: facts}).limits(config.AgeLimit)
			for _, own := range limits[config.AgeLimit] {
				all = append(all, limits.Applied(own))
			}
			return all
		}
		for _, step := range command.FindAllStringSubmatch(remedyOf(facts, report.CodeRetentionDiffers), -1) {
			before := applied()
			if node, err := strconv.Atoi(step[2]); err == nil {
				facts.Nodes[node-1].Config.Broker = nil
			} else {
				shared[key] = step[1]
			}
			for i, now := range applied() {
				require.False(t, now.KeepsLess(before[i]), "case %d: %s", n, step[0])
			}
		}
		require.Empty(t, remedyOf(facts, report.CodeRetentionDiffers), "case %d", n)
	}
}

func TestNoRetentionIsAdvisedWhileAStoppedBrokerMayKeepMore(t *testing.T) {
	facts := sound(3)
	second("log.retention.hours=1")(facts)
	facts.Nodes[2].Config, facts.Nodes[2].ConfigError = nil, "no answer"
	remedy := remedyOf(facts, report.CodeRetentionDiffers)
	require.Contains(t, remedy, "cluster status")
	require.NotContains(t, remedy, "config set")
}

func TestTheRemedyForAMissingWindowShortensNoOther(t *testing.T) {
	facts := sound(3)
	everywhere("remote.recovery.window.ms=604800000")(facts)
	second("remote.recovery.window.ms=0")(facts)
	require.Contains(t, remedyOf(facts, codeNoWindow), "remote.recovery.window.ms=604800000`")
	require.Contains(t, remedyOf(facts, codeSettingsDiffer), "the longest remote.recovery.window.ms")

	facts.Status.Nodes[1].RecoveryWindowMs = new(int64(604800000))
	require.Empty(t, remedyOf(facts, codeNoWindow))
}
