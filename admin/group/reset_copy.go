package group

import (
	"cmp"
	"context"
	"fmt"

	"github.com/twmb/franz-go/pkg/kadm"

	"strandline/admin/client"
	"strandline/admin/output"
	"strandline/admin/usage"
)

// resetRuleFromGroup reads the offsets of --from-group, which may have members. chosen is empty without --topic.
func (o *ResetOptions) resetRuleFromGroup(
	ctx context.Context, group string, chosen kadm.TopicsSet,
) (resetRule, error) {
	if o.FromGroup == group {
		return resetRule{}, usage.Errorf("--from-group names the group that is reset; give the one to copy from")
	}
	var committed kadm.OffsetResponses
	err := o.WithGroupCoordinator(ctx, o.FromGroup, func(ctx context.Context, conn *client.Connection) error {
		described, failed, err := DescribeGroups(ctx, conn, []string{o.FromGroup})
		if len(described) == 0 {
			return cmp.Or(err, failed)
		}
		committed, err = FetchGroupOffsets(ctx, conn, o.FromGroup, described[0].IsShare())
		return client.GroupError(o.FromGroup, cmp.Or(err, committed.Error()), "")
	})
	if err != nil {
		return resetRule{}, err
	}
	plan, err := planOfCopy(o.FromGroup, committed, chosen)
	return plan.rule(), err
}

// planOfCopy takes the chosen offsets of the source group, or all. A topic without partitions stands for all of them.
func planOfCopy(source string, committed kadm.OffsetResponses, chosen kadm.TopicsSet) (resetPlan, error) {
	plan := resetPlan{}
	committed.Each(func(o kadm.OffsetResponse) {
		partitions, named := chosen[o.Topic]
		if o.At < 0 || (len(chosen) > 0 && !named) || (len(partitions) > 0 && !chosen.Lookup(o.Topic, o.Partition)) {
			return
		}
		if plan[o.Topic] == nil {
			plan[o.Topic] = map[int32]int64{}
		}
		plan[o.Topic][o.Partition] = o.At
	})
	for _, t := range chosen.Sorted() {
		if plan[t.Topic] == nil {
			return nil, fmt.Errorf("group %s has no offsets to copy in the chosen partitions of topic %s",
				output.SafeName(source), output.SafeName(t.Topic))
		}
	}
	if len(plan) == 0 {
		return nil, fmt.Errorf("group %s has no offsets to copy", output.SafeName(source))
	}
	return plan, nil
}
