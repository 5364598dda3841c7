package topic

import (
	"context"
	"fmt"
	"os"
	"text/tabwriter"
	"time"

	"strandline/admin/output"
	"strandline/admin/progress"
	"strandline/admin/restore"
)

// progressLineInterval is the time between lines of progress where no bar can be drawn.
const progressLineInterval = 5 * time.Second

// restoreReport is the JSON form of a restore. Executed says that it has finished.
type restoreReport struct {
	*restore.Plan
	restore.Result
	Executed bool `json:"executed"`
}

func printRestorePlan(p *restore.Plan) error {
	w := tabwriter.NewWriter(output.Stdout, 0, 4, 2, ' ', 0)
	fmt.Fprintf(w, "topic %s (id %s) as of %s: %s to read from %s\n\n",
		p.Topic, p.TopicID, restore.TimeText(p.AsOfMs), output.SizeText(p.Bytes), p.Store)
	fmt.Fprintln(w,
		"partition\toffsets that return\tof them deleted\tdeleted, in later uploads\tcannot return\treturn by timestamp")
	for _, part := range p.Partitions {
		fmt.Fprintf(w, "%d\t%s\t%s\t%s\t%s\t%s\n",
			part.Partition, part.Returns, part.Deleted, part.Later, part.Missing, part.ByTimestamp)
	}
	fmt.Fprintln(w)
	for _, loss := range p.Lost {
		fmt.Fprintln(w, "LOST:", output.EscapeLine(loss))
	}
	for _, warning := range p.Warnings {
		fmt.Fprintln(w, "warning:", warning)
	}
	return w.Flush()
}

func (f *restoreFlags) listDeletions(ctx context.Context, source *restore.Source) error {
	done := f.NoteIfSlow("the store's manifests")
	deletions, err := source.Deletions(ctx, f.request.Topic)
	done()
	switch {
	case err != nil:
		return err
	case f.JSON():
		return output.PrintJSON(deletions)
	case len(deletions) == 0:
		fmt.Fprintf(output.Stdout, "the store shows no move of the log start of %s within remote.recovery.window.ms; "+
			"unless that key is set, it keeps none of ordinary retention; after a bad write to a compacted topic, give --as-of a time before that write\n", f.request.Topic)
		return nil
	}
	w := tabwriter.NewWriter(output.Stdout, 0, 4, 2, ' ', 0)
	fmt.Fprintln(w, "recorded at\tevent\tpartition\toffsets\trestore with")
	for _, d := range deletions {
		at, event := "not yet", "log start moved"
		if d.AtMs != 0 {
			at = restore.TimeText(d.AtMs)
		}
		if d.TopicDeleted {
			event = "topic " + d.TopicID + " deleted"
		}
		fmt.Fprintf(w, "%s\t%s\t%d\t%s\t--as-of %s\n",
			at, event, d.Partition, restore.Ranges{d.OffsetRange}, restore.TimeText(d.AsOfMs))
	}
	fmt.Fprintln(w, "\ntake the time of the first line that belongs to the mistake")
	return w.Flush()
}

// showProgress draws a bar on a terminal, and otherwise prints a line now and then.
func (f *restoreFlags) showProgress(totalBytes int64) (advance func(records, bytes int64), stop func()) {
	bar := progress.Start(os.Stderr, "record", totalBytes)
	if progress.TerminalColumns(os.Stderr) > 0 {
		return bar.Add, bar.Stop
	}
	tick := time.NewTicker(progressLineInterval)
	advance = func(records, bytes int64) {
		bar.Add(records, bytes)
		select {
		case <-tick.C:
			f.Notef("read %s of %s, and wrote %s", output.SizeText(bar.Bytes.Load()), output.SizeText(totalBytes),
				output.Pluralize(bar.Items.Load(), "record"))
		default:
		}
	}
	return advance, bar.Stop
}
