package topic

import (
	"context"
	"errors"
	"fmt"

	"github.com/twmb/franz-go/pkg/kerr"

	"strandline/admin/client"
	"strandline/admin/output"
	ops "strandline/admin/topic"
)

func (f *topicFlags) create(ctx context.Context, name string) error {
	create, verb := ops.Create, "created"
	if f.dryRun {
		create, verb = ops.ValidateCreate, "would create"
	}
	r, err := create(ctx, f.Flags, name, f.partitions, f.replication, f.configs)
	if f.ifNotExists && errors.Is(err, kerr.TopicAlreadyExists) {
		return f.printExisting(ctx, name)
	}
	if err != nil {
		return err
	}
	for _, reading := range ops.UnitReadings(f.configs) {
		f.Notef("%s", reading)
	}
	if gap := ops.BackupWarning(r, f.Command); gap != "" {
		defer f.Notef("warning: %s", gap)
	}
	line := fmt.Sprintf("%s topic %s with %s", verb, name, output.Pluralize(int64(r.NumPartitions), "partition"))
	if r.ReplicationFactor > 1 {
		line += fmt.Sprintf(" and replication factor %d", r.ReplicationFactor)
	}
	result := map[string]any{
		"topic":             name,
		"created":           !f.dryRun,
		"partitions":        r.NumPartitions,
		"replicationFactor": r.ReplicationFactor,
	}
	if !f.dryRun {
		result["id"] = ops.IDText(r.ID)
	}
	return f.printResult(result, line)
}

// printExisting says how a topic differs from the flags. That is no failure, and neither is a comparison that fails.
func (f *topicFlags) printExisting(ctx context.Context, name string) error {
	result, line := map[string]any{"topic": name, "created": false}, "topic "+name+" already exists"
	differences, err := ops.Differences(ctx, f.Flags, name, f.partitions, f.replication, f.configs)
	if err != nil {
		f.Notef("warning: topic %s is not compared with the flags: %s", name, client.ExplainError(err))
	} else if len(differences) > 0 {
		result["differences"] = differences
		line += ", and differs:"
		for _, d := range differences {
			line += "\n  " + d.String()
		}
	}
	return f.printResult(result, line)
}
