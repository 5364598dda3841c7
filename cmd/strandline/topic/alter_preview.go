package topic

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"strandline/admin/client"
	"strandline/admin/output"
	ops "strandline/admin/topic"
)

// previewAlter prints the result of topic alter --dry-run. The broker has validated the partitions and configs.
func (f *topicFlags) previewAlter(ctx context.Context, name string, changeReplication bool, expiry *ops.Expiry) error {
	changes := []string{}
	if f.partitions >= 0 {
		changes = append(changes, "grow to "+output.Pluralize(int64(f.partitions), "partition"))
	}
	for _, pair := range f.configs {
		changes = append(changes, "set "+pair)
	}
	for _, key := range f.delete {
		changes = append(changes, "reset "+key)
	}
	r := &replicationChange{topicFlags: f, name: name, moved: map[partitionName]bool{}}
	if changeReplication {
		moves, err := r.preview(ctx)
		if err != nil {
			return err
		}
		changes = append(changes, moves...)
	}
	text := "would alter topic " + name + ":"
	if f.all {
		text = "would alter these topics:"
	}
	for _, change := range changes {
		text += "\n  " + change
	}
	if len(changes) == 0 {
		text = "would change nothing"
	}
	result := map[string]any{"topic": name, "changes": changes}
	if expiry != nil && expiry.Known() {
		result["deletes"] = expiry
		text += "\n" + expiry.Text()
	}
	return errors.Join(f.printResult(result, text), r.failed.Err())
}

// preview returns a line for each topic whose replicas would change.
func (r *replicationChange) preview(ctx context.Context) (lines []string, _ error) {
	var change []*partitionAssignment
	err := r.WithConn(ctx, func(ctx context.Context, conn *client.Connection) (err error) {
		change, err = r.readAndPlan(ctx, conn)
		if err == nil && len(change) > 0 && client.DeniesOnCluster(ctx, conn, kmsg.ACLOperationAlter) {
			return client.KafkaErrorf(kerr.ClusterAuthorizationFailed, "a change of replicas needs Alter on the cluster")
		}
		return err
	})
	counts := map[string]int64{}
	for _, p := range change {
		counts[p.topic]++
	}
	for _, topic := range slices.Sorted(maps.Keys(counts)) {
		lines = append(lines, fmt.Sprintf("give %s of %s replication factor %d",
			output.Pluralize(counts[topic], "partition"), topic, r.replication))
	}
	return lines, err
}
