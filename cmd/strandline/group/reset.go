package group

import (
	"errors"
	"fmt"
	"os"
	"text/tabwriter"

	"github.com/spf13/cobra"

	"strandline/admin/client"
	ops "strandline/admin/group"
	"strandline/admin/output"
	"strandline/admin/usage"
)

const resetHelp = `Set a group's committed offsets. Without --execute, the command only shows the
old and the new offsets.

Choose the partitions with --topic, --all-topics or --from-file. Choose the new
offsets with one of:
  --to POSITION    earliest (or beginning), latest (or end), an offset, or the
                   first record at or after a time: 2026-01-31T08:00Z or @unix-ms
  --shift-by N     N offsets forward, or back if N is negative
  --by-duration D  the first record of at most that age: 90m, 36h, 7d or P1DT12H
  --to-current     the committed offset, or the end of the log if there is none
  --from-file F    the offsets in a file; - is standard input
  --from-group G   the offsets of another group, which may run; all of them, or
                   those of --topic

The file has rows of TOPIC,PARTITION,OFFSET or GROUP,TOPIC,PARTITION,OFFSET,
separated by commas, semicolons or tabs. A header row allows any column order,
as in the tables of kafka-consumer-groups, rpk and kafkactl. Partitions without
a commit are skipped. The lines of kcat -Q and kafka-get-offsets work too. So
does JSON: that of -o json, of rpk, kafkactl and kafkajs, or
  {"partitions":[{"topic":"orders","partition":0,"offset":42}]}

An offset outside the log is moved to the nearest end, with a note. The group
must have no members. A group that does not exist is created, as a share group
with --share. A share group delivers every record from its new offset on, also
those that it had finished.`

func newGroupReset(c *client.Flags) *cobra.Command {
	f := &ops.ResetOptions{Flags: c}
	var execute, dryRun bool
	cmd := &cobra.Command{
		Use: "reset-offsets GROUP", Short: "Set a group's offsets (a dry run without --execute)",
		Long: resetHelp, Args: requireOneGroupArg,
		RunE: func(cmd *cobra.Command, args []string) error {
			given := 0
			for _, name := range []string{"to", "shift-by", "by-duration", "to-current", "from-file", "from-group"} {
				if cmd.Flags().Changed(name) {
					given++
				}
			}
			if given != 1 {
				return usage.Errorf("give one of --to, --shift-by, --by-duration, --to-current, --from-file and --from-group")
			}
			if cmd.Flags().Changed("from-group") && f.FromGroup == "" {
				return usage.Errorf("--from-group is empty; want a group's name")
			}
			if execute && dryRun {
				return usage.Errorf("give --execute or --dry-run, not both")
			}
			f.Shift, f.File = cmd.Flags().Changed("shift-by"), os.Stdin
			if f.FromFile != "" && f.FromFile != "-" {
				file, err := os.Open(f.FromFile)
				if err != nil {
					return usage.Errorf("--from-file: %w", err)
				}
				defer file.Close()
				f.File = file
			}
			result, err := f.Run(cmd.Context(), args[0], execute)
			if err != nil {
				return err
			}
			return errors.Join(printReset(f, args[0], execute, result), result.Failed)
		},
	}
	fl := cmd.Flags()
	fl.StringArrayVar(&f.Topics, "topic", nil, "TOPIC, or TOPIC:0,1 for some partitions; repeatable")
	fl.BoolVar(&f.AllTopics, "all-topics", false, "all partitions that the group has committed")
	fl.StringVar(&f.To, "to", "", client.PositionHelp)
	fl.Int64Var(&f.ShiftBy, "shift-by", 0, "move by this many offsets, back if negative")
	fl.StringVar(&f.ByDuration, "by-duration", "", "the first record of that age or younger, as in 90m, 7d or PT36H")
	fl.BoolVar(&f.ToCurrent, "to-current", false, "the committed offset, or the end of the log if there is none")
	fl.StringVar(&f.FromFile, "from-file", "", "read the offsets from this file (-: standard input)")
	fl.StringVar(&f.FromGroup, "from-group", "", "copy the offsets of this `GROUP`")
	fl.BoolVar(&f.Share, "share", false, "create a share group if the group does not exist")
	fl.BoolVar(&execute, "execute", false, "commit the new offsets")
	fl.BoolVar(&dryRun, "dry-run", false, "only show the new offsets (the default)")
	usage.SetFlagCompletions(cmd, "to", "earliest", "beginning", "latest", "end")
	return cmd
}

func printReset(f *ops.ResetOptions, group string, executed bool, result ops.ResetResult) error {
	resets := result.Offsets
	if len(result.Skipped) > 0 && f.FromGroup != "" {
		defer f.Notef("group %s has no offset to copy in %s", output.SafeName(f.FromGroup), result.SkippedText())
	} else if len(result.Skipped) > 0 {
		defer f.Notef("no offset is committed, so the reset leaves out %s; --topic %s covers every partition of that topic",
			result.SkippedText(), output.ShellQuote(result.Skipped[0].Topic))
	}
	if f.JSON() {
		return output.PrintJSON(resets)
	}
	if len(resets) == 0 {
		return nil
	}
	switch {
	case executed:
		fmt.Fprintf(output.Stdout, "group %s is reset:\n\n", output.SafeName(group))
	case result.IsNew:
		fmt.Fprintf(output.Stdout, "there is no group %s yet; --execute creates it with these offsets:\n\n",
			output.SafeName(group))
	default:
		fmt.Fprintf(output.Stdout, "group %s; nothing is changed until --execute is given:\n\n", output.SafeName(group))
	}
	w := tabwriter.NewWriter(output.Stdout, 0, 4, 2, ' ', 0)
	fmt.Fprintln(w, "topic\tpartition\told offset\tnew offset")
	var notes output.Footnotes
	for _, r := range resets {
		fmt.Fprintf(w, "%s\t%d\t%s\t%d\n", r.Topic, r.Partition, r.Old, r.New)
		notes.Note(r.Topic, r.Partition, r.Note)
	}
	notes.Print(w)
	return w.Flush()
}
