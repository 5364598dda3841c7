package group

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"text/tabwriter"

	"github.com/spf13/cobra"
	"github.com/twmb/franz-go/pkg/kadm"

	"strandline/admin/client"
	ops "strandline/admin/group"
	"strandline/admin/output"
	"strandline/admin/usage"
)

func newGroupDelete(c *client.Flags) *cobra.Command {
	return &cobra.Command{
		Use:   "delete GROUP...",
		Short: "Delete groups that have no members, with their offsets",
		Args:  requireGroupArgs,
		RunE:  func(cmd *cobra.Command, args []string) error { return deleteGroups(cmd.Context(), c, args) },
	}
}

// deletedGroup is one output row of `group delete`.
type deletedGroup struct {
	Group   string `json:"group"`
	Deleted bool   `json:"deleted"`
}

func deleteGroups(ctx context.Context, c *client.Flags, names []string) error {
	gone, failed := ops.Delete(ctx, c, names...)
	var deleted []deletedGroup
	for _, name := range gone {
		deleted = append(deleted, deletedGroup{name, true})
	}
	if c.JSON() {
		return errors.Join(output.PrintJSON(deleted), failed)
	}
	for _, d := range deleted {
		if _, err := fmt.Fprintln(output.Stdout, "deleted group "+output.SafeName(d.Group)); err != nil {
			return err
		}
	}
	return failed
}

type groupDeleteOffsetsFlags struct {
	*client.Flags
	topics []string
}

func newGroupDeleteOffsets(c *client.Flags) *cobra.Command {
	f := &groupDeleteOffsetsFlags{Flags: c}
	cmd := &cobra.Command{
		Use:   "delete-offsets GROUP",
		Short: "Delete a group's offsets for topics that it no longer reads",
		Args:  requireOneGroupArg,
		RunE:  func(cmd *cobra.Command, args []string) error { return f.run(cmd.Context(), args[0]) },
	}
	cmd.Flags().StringArrayVar(&f.topics, "topic", nil, "TOPIC, or TOPIC:0,1 for some partitions; repeatable")
	return cmd
}

// deletedOffset is one output row of `group delete-offsets`.
type deletedOffset struct {
	Group     string             `json:"group"`
	Topic     string             `json:"topic"`
	Partition int32              `json:"partition"`
	Old       output.OptionalInt `json:"oldOffset"`
	Deleted   bool               `json:"deleted"`
}

func (f *groupDeleteOffsetsFlags) run(ctx context.Context, group string) error {
	set, err := ops.ParseTopicPartitions(f.topics)
	if err != nil {
		return err
	}
	if len(set) == 0 {
		return usage.Errorf("give --topic TOPIC, or --topic TOPIC:0,1 for some partitions")
	}
	var failed output.Failures
	var deleted []deletedOffset
	err = f.WithGroupCoordinator(ctx, group, func(ctx context.Context, conn *client.Connection) error {
		adm := conn.Admin()
		share, err := f.isShare(ctx, conn, group)
		if err != nil {
			return err
		}
		if err := ops.ExpandAndCheckPartitions(ctx, adm, set); err != nil {
			return err
		}
		committed, err := ops.FetchGroupOffsets(ctx, conn, group, share)
		if err != nil {
			return client.GroupError(group, err, "")
		}
		var answers kadm.DeleteOffsetsResponses
		if share {
			answers, err = deleteShareGroupOffsets(ctx, adm, group, set)
		} else {
			answers, err = adm.DeleteOffsets(ctx, group, set)
		}
		if err != nil {
			return client.GroupError(group, err, "")
		}
		for _, t := range set.Sorted() {
			for _, p := range t.Partitions {
				perr, ok := answers.Lookup(t.Topic, p)
				switch {
				case !ok:
					failed.Add(t.Topic, p, errors.New("missing from the broker's answer"))
				case perr != nil:
					failed.Add(t.Topic, p, client.GroupError(group, perr, ""))
				default:
					d := deletedOffset{Group: group, Topic: t.Topic, Partition: p, Deleted: true}
					if c, ok := committed.Lookup(t.Topic, p); ok && c.Err == nil && c.At >= 0 {
						d.Old = output.IntOf(c.At)
					}
					deleted = append(deleted, d)
				}
			}
		}
		return nil
	})
	if err != nil {
		return err
	}
	if f.JSON() {
		return errors.Join(output.PrintJSON(deleted), failed.Err())
	}
	return errors.Join(printDeleted(deleted), failed.Err())
}

func printDeleted(deleted []deletedOffset) error {
	if len(deleted) == 0 {
		return nil
	}
	w := tabwriter.NewWriter(output.Stdout, 0, 4, 2, ' ', 0)
	fmt.Fprintln(w, "topic\tpartition\tdeleted offset")
	for _, d := range deleted {
		fmt.Fprintf(w, "%s\t%d\t%s\n", d.Topic, d.Partition, d.Old)
	}
	return w.Flush()
}

// isShare reports whether the group is a share group. If so, it rejects --topic values that name individual partitions.
func (f *groupDeleteOffsetsFlags) isShare(ctx context.Context, conn *client.Connection, group string) (bool, error) {
	described, refused, err := ops.DescribeGroups(ctx, conn, []string{group})
	if err != nil || f.IsFailoverError(refused) { // ignore other per-group errors; the delete request will report them
		return false, cmp.Or(err, refused)
	}
	share := len(described) > 0 && described[0].IsShare()
	if share && slices.ContainsFunc(f.topics, func(t string) bool { return strings.Contains(t, ":") }) {
		return false, usage.Errorf(
			"%s is a share group, so its offsets are deleted by topic; give --topic without partitions",
			output.SafeName(group))
	}
	return share, nil
}
