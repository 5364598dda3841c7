package tier

import (
	"context"
	"errors"
	"fmt"
	"slices"

	"github.com/spf13/cobra"

	"strandline/admin/client"
	"strandline/admin/output"
	"strandline/admin/report"
	"strandline/admin/usage"
	"strandline/internal/hold"
	"strandline/internal/textfile"
	"strandline/tiering/recovery"
)

// resumedTopicsNamedMax bounds the topics that the text of `tier resume` names.
const resumedTopicsNamedMax = 5

const resumeHelp = `Let retention, compaction and deletion go on after a recovery.

--without-store ends a different pause. A broker that starts while the object store
is down cannot tell whether its disks were restored from a backup, so it expires
nothing of tiered topics. Mend the store if you can. Otherwise, if no disk was
restored, this flag lets retention go on. It then deletes expired records even if
they were never uploaded. On restored disks it would apply the backup's limits, and
could expire the tier for good.

The flag lasts until a broker's next start. With it, the command exits with 1 if a
broker does not answer, or if a recovery or a known restore still pauses retention.`

func newTierResume(c *client.Flags) *cobra.Command {
	var withoutStore bool
	cmd := &cobra.Command{
		Use:   "resume",
		Short: "Let retention, compaction and deletion go on after a recovery",
		Long:  resumeHelp,
		RunE: func(cmd *cobra.Command, args []string) error {
			if len(args) > 0 {
				return usage.Errorf("tier resume applies to all recovered topics, and takes no argument")
			}
			if withoutStore {
				return resumeWithoutStore(cmd.Context(), c)
			}
			return resumeRecoveredTopics(cmd.Context(), c)
		},
	}
	cmd.Flags().BoolVar(&withoutStore, "without-store", false,
		"let retention go on although the store has not answered since a broker's start; never on restored disks")
	return cmd
}

func resumeRecoveredTopics(ctx context.Context, c *client.Flags) error {
	var resumed recovery.ResumeResponse
	if err := requestActionOnSeed(ctx, c, recovery.ResumePath, &resumed); err != nil {
		return err
	}
	switch {
	case len(resumed.Holds) > 0:
		first := slices.MinFunc(resumed.Holds, hold.Compare)
		return c.Print(resumed, fmt.Sprintf("No topic awaits this command, but %s.", first))
	case len(resumed.Topics) == 0:
		return c.Print(resumed, "No topic is paused.")
	}
	return c.Print(resumed, fmt.Sprintf("Retention and compaction apply again to %s.",
		textfile.JoinFirst(resumed.Topics, resumedTopicsNamedMax)))
}

func resumeWithoutStore(ctx context.Context, c *client.Flags) error {
	var resumed report.Resumed
	if err := requestActionOnSeed(ctx, c, report.ResumeWithoutStorePath, &resumed); err != nil {
		return err
	}
	text := "No broker that answered waits for the store's check of its disks."
	if len(resumed.Brokers) > 0 {
		text = "Until their next start, these brokers no longer wait for the store's check of their disks: " +
			output.IDList(resumed.Brokers) + "."
	}
	failures := []error{c.Print(resumed, text)}
	for _, h := range resumed.Holds {
		failures = append(failures, errors.New(h.String()))
	}
	for _, u := range resumed.Unanswered {
		failures = append(failures, fmt.Errorf("broker %d did not answer (%s), so it may still wait", u.Broker, u.Error))
	}
	return errors.Join(failures...)
}
