package main

import (
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"syscall"

	"github.com/spf13/cobra"

	"strandline/admin/output"
	"strandline/admin/usage"
	"strandline/broker/storage/locallog"
	"strandline/broker/storage/logdir"
	"strandline/broker/storage/segment"
	"strandline/internal/disk"
)

const salvageHelp = `Give up the damaged batches of a segment's .log file, and keep all its other records
at their offsets. Without --execute, the command only shows its plan.

Use it when "strandline cluster status" recommends it. If the partition has another
replica or the object store has the segment, the broker's next start undoes the
salvage, and uses that copy. The command refuses a partition with transactions.

Run it on the broker's machine, as its user. --execute needs the broker stopped, and
room for a copy of the file. The original is kept as FILE.bad until you delete it.
After an interruption, run the command again.`

func newSalvageCommand() *cobra.Command {
	var execute bool
	cmd := &cobra.Command{
		Use:     "salvage FILE",
		Short:   "Give up only the damaged batches of a sole replica's segment (a dry run without --execute)",
		Long:    salvageHelp,
		Example: "  strandline segment salvage data/logs/events-0/00000000000000020000.log --execute",
		Args:    usage.ExactArgs(1, "a segment's .log file"),
		RunE: func(_ *cobra.Command, args []string) error {
			return salvageFile(logdir.AbsolutePath(args[0]), execute)
		},
	}
	cmd.Flags().BoolVar(&execute, "execute", false, "replace the file")
	return cmd
}

func salvageFile(name string, execute bool) error {
	base, suffix, ok := segment.ParseName(filepath.Base(name))
	if !ok || suffix != segment.LogSuffix {
		return usage.Errorf("%s: want a segment's .log file, such as %s", name, segment.Name(0, segment.LogSuffix))
	}
	if err := checkBrokerWillOwnCopy(name); err != nil {
		return err
	}
	fs := disk.OS()
	folder, err := logdir.FolderAt(fs, filepath.Dir(name))
	if err != nil {
		return err
	}
	if execute {
		lock, err := folder.LockDir(fs)
		if err != nil {
			return err
		}
		defer func() { _ = lock.Close() }()
	}
	cfg := locallog.Config{FS: fs, Dir: folder.Path(), Identity: logdir.LogIdentity(folder.Meta.Topic, folder.Key)}
	plan, err := locallog.PlanSalvage(cfg, base)
	if txns, ok := errors.AsType[locallog.SalvageTxnsError](err); ok {
		return withTrimAdvice(err, folder.Key, txns.Last)
	}
	if err != nil {
		return err
	}
	if len(plan.Damage()) == 0 {
		fmt.Fprintf(output.Stdout, "%s has no damaged batch; nothing is changed\n", name)
		return nil
	}
	printSalvagePlan(folder.Key, plan)
	if !execute {
		printSalvageCautions(plan)
		return nil
	}
	original, err := plan.Execute()
	if err != nil {
		return fmt.Errorf("%w; no sound record is lost, so mend the cause and run the command again", err)
	}
	fmt.Fprintf(
		output.Stdout,
		"salvaged; start the broker, and delete the original when you no longer need it: %s\n",
		original,
	)
	return nil
}

// withTrimAdvice adds the remaining ways past a segment's last damage to the refusal of a salvage.
func withTrimAdvice(err error, partition logdir.Key, last locallog.Damage) error {
	return fmt.Errorf("%w; restore the file from a copy, or start the broker, which heals from any sound replica. "+
		"Only if `strandline cluster status` then advises it, give up all earlier records too, "+
		"tier included: `strandline topic trim %s --partition %d --before %d` shows that plan "+
		"(a tiered or compacted topic needs --before %d, so copy its sound records elsewhere first)",
		err, partition.Topic, partition.Partition, last.To, last.SegmentNext)
}

// checkBrokerWillOwnCopy refuses root in another user's folder, because the broker could not write root's files.
func checkBrokerWillOwnCopy(name string) error {
	info, err := os.Stat(name)
	if err != nil {
		return err
	}
	if stat, ok := info.Sys().(*syscall.Stat_t); ok && os.Geteuid() == 0 && stat.Uid != 0 {
		return fmt.Errorf("%s belongs to user %d, and the broker could not write a file that root makes; "+
			"run the command as that user, for example with sudo -u '#%[2]d'", name, stat.Uid)
	}
	return nil
}

func printSalvagePlan(partition logdir.Key, plan *locallog.Salvage) {
	var offsets, bytes int64
	for _, d := range plan.Damage() {
		fmt.Fprintf(output.Stdout, "%s: %v (%s at position %d)\n", partition, d, output.SizeText(d.End-d.Start), d.Start)
		offsets += int64(d.To - d.From)
		bytes += d.End - d.Start
	}
	fmt.Fprintf(output.Stdout, "the salvage gives up %s, and keeps the other %s of this segment\n",
		output.Pluralize(offsets, "offset"), output.SizeText(plan.Bytes()-bytes))
	fmt.Fprintln(
		output.Stdout,
		"if the topic is compacted, the keys of those records fall back to older values or to none, and deleted keys can return",
	)
}

func printSalvageCautions(plan *locallog.Salvage) {
	if slices.ContainsFunc(plan.Damage(), func(d locallog.Damage) bool { return d.Unreadable }) {
		fmt.Fprintln(output.Stdout, "the disk gave a read error, which can pass: restart the broker first, if you have not")
	}
	fmt.Fprintln(
		output.Stdout,
		"if the partition has another replica, even one that a move is adding, or the tier has this segment, the broker undoes the salvage",
	)
	fmt.Fprintln(output.Stdout, "nothing is changed until --execute is given")
}
