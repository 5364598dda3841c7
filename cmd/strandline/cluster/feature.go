package cluster

import (
	"cmp"
	"context"
	"fmt"
	"strconv"
	"strings"
	"text/tabwriter"

	"github.com/spf13/cobra"
	"github.com/twmb/franz-go/pkg/kmsg"

	"strandline/admin/client"
	"strandline/admin/output"
	"strandline/admin/usage"
	"strandline/broker/extension"
	"strandline/metadata/request"
)

const featureSetHelp = `Change the level of a feature. This needs Alter on the cluster.

strandline.version is the cluster's format level. The cluster raises it by itself,
and it never falls.`

// feature is one line of `cluster feature list`.
type feature struct {
	Name  string `json:"feature"`
	Level int16  `json:"level"`
	Min   int16  `json:"minSupported"`
	Max   int16  `json:"maxSupported"`
}

func newFeatureCommand(c *client.Flags) *cobra.Command {
	cmd := usage.AsCommandGroup(&cobra.Command{Use: "feature", Short: "Show and change feature levels"})
	list := &cobra.Command{
		Use:   "list",
		Short: "Show the cluster's feature levels, and those that the asked broker supports",
		Args:  usage.ExactArgs(0, "no argument"),
		RunE:  func(cmd *cobra.Command, _ []string) error { return listFeatures(cmd.Context(), c) },
	}
	var downgrade bool
	set := &cobra.Command{
		Use:     "set FEATURE=LEVEL",
		Short:   "Change the level of a feature",
		Long:    featureSetHelp,
		Example: "  strandline cluster feature set transaction.version=1 --downgrade",
		Args:    usage.ExactArgs(1, "one FEATURE=LEVEL"),
		RunE: func(cmd *cobra.Command, args []string) error {
			return setFeature(cmd.Context(), c, args[0], downgrade)
		},
	}
	set.Flags().BoolVar(&downgrade, "downgrade", false, "lower the level")
	cmd.AddCommand(list, set)
	return cmd
}

func listFeatures(ctx context.Context, c *client.Flags) error {
	var resp *kmsg.ApiVersionsResponse
	err := c.WithConn(ctx, func(ctx context.Context, conn *client.Connection) (err error) {
		req := kmsg.NewPtrApiVersionsRequest()
		req.ClientSoftwareName = extension.CLISoftwareName
		req.ClientSoftwareVersion = client.SoftwareVersion
		if resp, err = req.RequestWith(ctx, conn.SeedBrokers()[0]); err != nil {
			return err
		}
		return client.ResponseError(resp.ErrorCode, nil)
	})
	if err != nil {
		return err
	}
	levels := map[string]int16{}
	for _, f := range resp.FinalizedFeatures {
		levels[f.Name] = f.MaxVersionLevel
	}
	var features []feature
	for _, f := range resp.SupportedFeatures {
		features = append(features, feature{Name: f.Name, Level: levels[f.Name], Min: f.MinVersion, Max: f.MaxVersion})
	}
	if c.JSON() {
		return output.PrintJSON(features)
	}
	w := tabwriter.NewWriter(output.Stdout, 0, 4, 2, ' ', 0)
	fmt.Fprintln(w, "feature\tlevel\tsupported")
	for _, f := range features {
		fmt.Fprintf(w, "%s\t%d\t%d-%d\n", f.Name, f.Level, f.Min, f.Max)
	}
	return w.Flush()
}

func setFeature(ctx context.Context, c *client.Flags, pair string, downgrade bool) error {
	name, text, _ := strings.Cut(pair, "=")
	level, err := strconv.ParseUint(text, 10, 15)
	if err != nil || name == "" {
		return usage.Errorf("%s: want FEATURE=LEVEL, as in transaction.version=2", output.SafeName(pair))
	}
	update := kmsg.UpdateFeaturesRequestFeatureUpdate{
		Feature:         name,
		MaxVersionLevel: int16(level),
		AllowDowngrade:  downgrade,
		UpgradeType:     int8(request.FeatureUpgrade),
	}
	if downgrade {
		update.UpgradeType = int8(request.FeatureSafeDowngrade)
	}
	err = c.WithConn(ctx, func(ctx context.Context, conn *client.Connection) error {
		req := kmsg.NewPtrUpdateFeaturesRequest() // kadm would drop the controller's reason
		req.TimeoutMillis = c.TimeoutMillis()
		req.FeatureUpdates = append(req.FeatureUpdates, update)
		resp, err := req.RequestWith(ctx, conn)
		if err != nil {
			return err
		}
		err = client.ResponseError(resp.ErrorCode, resp.ErrorMessage)
		for _, r := range resp.Results {
			err = cmp.Or(err, client.ResponseError(r.ErrorCode, r.ErrorMessage))
		}
		return err
	})
	if err != nil {
		return err
	}
	return c.Print(map[string]any{"feature": name, "level": level}, fmt.Sprintf("%s has level %d", name, level))
}
