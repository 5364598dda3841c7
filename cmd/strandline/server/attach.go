package server

import (
	"strings"

	"github.com/spf13/cobra"

	"strandline/admin/output"
	"strandline/admin/usage"
	"strandline/internal/quantity"
	"strandline/tiering/recovery"
)

// attachFlags are --attach and the flags that it shares with `tier attach`.
type attachFlags struct {
	url, asOf string
	request   recovery.Request
}

func (a *attachFlags) addTo(cmd *cobra.Command) {
	f := cmd.Flags()
	f.StringVar(&a.url, "attach", "", "with --dev, serve the topics in another cluster's object store at `URL`")
	f.StringArrayVar(&a.request.Names, "topic", nil, "attach only this `TOPIC`; may be given several times")
	f.StringVar(&a.asOf, "as-of", "",
		"freeze the attached topics at this `TIME`: "+quantity.TimeOrAgeHelp)
	f.BoolVar(&a.request.Writable, "writable", false,
		"attach as a branch, whose topics take writes that stay on this broker's disk")
	f.BoolVar(&a.request.AcceptLoss, "accept-loss", false,
		"leave the attached partitions empty that the store cannot serve")
}

// parse returns the attachment that the flags ask for, or nil.
func (a *attachFlags) parse(cmd *cobra.Command, dev bool) (_ *recovery.Request, err error) {
	given := cmd.Flags().Changed
	if !given("attach") {
		for _, flag := range []string{"topic", "as-of", "writable", "accept-loss"} {
			if given(flag) {
				return nil, usage.Errorf("--%s goes with --dev --attach URL", flag)
			}
		}
		return nil, nil
	}
	if !dev {
		return nil, usage.Errorf(
			"--attach goes with --dev; otherwise set remote.attach.url, and run `strandline tier attach`")
	}
	if strings.TrimSpace(a.url) == "" {
		return nil, usage.Errorf("--attach is empty; want the source's remote.store.url, such as s3://events/prod")
	}
	if given("as-of") {
		if a.request.AsOfMs, err = recovery.ParseAsOf(a.asOf); err != nil {
			return nil, usage.Errorf("--as-of %s: %w", output.ShellQuote(a.asOf), err)
		}
		_, notAbsolute := quantity.ParseTime(a.asOf)
		a.request.AsOfIsRelative = notAbsolute != nil
	}
	return &a.request, nil
}
