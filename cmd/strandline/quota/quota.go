package quota

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"maps"
	"math"
	"slices"
	"strconv"
	"strings"
	"text/tabwriter"

	"github.com/spf13/cobra"
	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"

	"strandline/admin/client"
	"strandline/admin/output"
	ops "strandline/admin/quota"
	"strandline/admin/usage"
	"strandline/internal/quantity"
	"strandline/metadata/access"
)

const help = `Quotas limit a user, a client id, both together, or an IP address. Each counts per broker.

  producer_byte_rate        bytes per second, such as 1048576 or 1MiB
  consumer_byte_rate        bytes per second
  request_percentage        time spent on requests; 100 is one core
  controller_mutation_rate  partitions created or deleted per second
  connection_creation_rate  new connections per second; only for an address

A default gives each user, client id or address without a quota of its own a separate one.
Without a login, the user is ANONYMOUS.

A client above its quota is delayed, and its fetches shrink or are empty. Too many
partitions, also automatically created ones, get THROTTLING_QUOTA_EXCEEDED. Too many
connections are closed after at most a second.`

const example = `  strandline quota top
  strandline quota set --client-id loader producer_byte_rate=10MiB
  strandline quota set --default-user consumer_byte_rate=50MiB
  strandline quota remove --client-id loader`

var keys = []string{
	access.ProducerByteRate, access.ConsumerByteRate, access.RequestPercentage, access.ControllerMutationRate,
	access.ConnectionCreationRate,
}

// Command returns `strandline quota` with its subcommands.
func Command(c *client.Flags) *cobra.Command {
	cmd := usage.AsCommandGroup(&cobra.Command{
		Use:     "quota",
		Short:   "Limit clients, and show the busiest ones",
		Long:    help,
		Example: example,
	})
	c.AddTo(cmd)
	cmd.AddCommand(
		withQuotaEntityFlags(c, set, &cobra.Command{
			Use:   "set KEY=VALUE...",
			Short: "Set quotas of a user, a client id or an address",
			Long:  help,
		}),
		withQuotaEntityFlags(c, list, &cobra.Command{
			Use:   "list",
			Short: "List the quotas, or those that name an entity",
			Args:  usage.ExactArgs(0, "no argument"),
		}),
		withQuotaEntityFlags(c, remove, &cobra.Command{
			Use:       "remove [KEY...]",
			Aliases:   []string{"delete"},
			Short:     "Remove some or all quotas of an entity",
			ValidArgs: keys,
		}),
		newTopCommand(c))
	return cmd
}

// withQuotaEntityFlags gives cmd the flags that name an entity, and passes that entity to run.
func withQuotaEntityFlags(
	c *client.Flags, run func(context.Context, *client.Flags, kadm.ClientQuotaEntity, []string) error, cmd *cobra.Command,
) *cobra.Command {
	fl := cmd.Flags()
	for _, t := range ops.EntityTypes {
		fl.String(t, "", "the "+t+" with this `name`")
		fl.Bool("default-"+t, false, "the default for every "+t)
	}
	cmd.RunE = func(cmd *cobra.Command, args []string) error {
		var entity kadm.ClientQuotaEntity
		for _, t := range ops.EntityTypes {
			name := fl.Lookup(t).Value.String()
			switch byDefault, _ := fl.GetBool("default-" + t); {
			case byDefault && fl.Changed(t):
				return usage.Errorf("give either --%s or --default-%[1]s", t)
			case byDefault:
				entity = append(entity, kadm.ClientQuotaEntityComponent{Type: t})
			case fl.Changed(t):
				if t == "user" {
					name = strings.TrimPrefix(name, "User:")
				}
				entity = append(entity, kadm.ClientQuotaEntityComponent{Type: t, Name: &name})
			}
		}
		if len(entity) == 0 && cmd.Name() != "list" {
			return usage.Errorf("give --user, --client-id or --ip, or a default such as --default-user")
		}
		return run(cmd.Context(), c, entity, args)
	}
	return cmd
}

func checkKey(key string) error {
	if !slices.Contains(keys, key) {
		return usage.Errorf("there is no quota %q; the quotas are %s", key, strings.Join(keys, ", "))
	}
	return nil
}

func parseSetting(arg string) (key string, value float64, err error) {
	key, text, _ := strings.Cut(arg, "=")
	if err := checkKey(key); err != nil {
		return "", 0, err
	}
	if value, err = strconv.ParseFloat(text, 64); err != nil && ops.IsByteRate(key) {
		var n int64
		n, err = quantity.ParseRate(text)
		value = float64(n)
	}
	if errors.Is(err, quantity.ErrDecimalComma) {
		return "", 0, usage.Errorf("%s: %w", key, err)
	}
	if err != nil || value <= 0 || math.IsNaN(value) || math.IsInf(value, 0) {
		return "", 0, usage.Errorf("%s needs a number above 0, as in %[1]s=100", key)
	}
	return key, value, nil
}

// unitReading says in words what KEY=VALUE means, so that 10Mb is not taken for bits. It returns "" without a unit.
func unitReading(arg string, bytes float64) string {
	_, text, _ := strings.Cut(arg, "=")
	if _, err := strconv.ParseFloat(text, 64); err == nil {
		return ""
	}
	return fmt.Sprintf("%s means %.0f bytes a second (%s/s) on each broker", arg, bytes, output.SizeText(int64(bytes)))
}

func set(ctx context.Context, c *client.Flags, entity kadm.ClientQuotaEntity, args []string) error {
	if len(args) == 0 {
		return usage.Errorf("give a quota, as in producer_byte_rate=10MiB")
	}
	r := ops.RowOf(entity)
	var changes []kadm.AlterClientQuotaOp
	for _, arg := range args {
		key, value, err := parseSetting(arg)
		if err != nil {
			return err
		}
		r.Quotas[key], changes = value, append(changes, kadm.AlterClientQuotaOp{Key: key, Value: value})
		if reading := unitReading(arg, value); reading != "" {
			c.Notef("%s", reading)
		}
	}
	if err := alter(ctx, c, entity, changes); err != nil {
		return err
	}
	return c.Print(r, fmt.Sprintf("set %s for %s", strings.Join(args, " "), r.Flags()))
}

func remove(ctx context.Context, c *client.Flags, entity kadm.ClientQuotaEntity, args []string) error {
	for _, key := range args {
		if err := checkKey(key); err != nil {
			return err
		}
	}
	found, err := ops.Describe(ctx, c, entity, true)
	if err != nil {
		return err
	}
	r := ops.RowOf(entity)
	var changes []kadm.AlterClientQuotaOp
	for _, stored := range found {
		for key, value := range stored.Quotas {
			if len(args) == 0 || slices.Contains(args, key) {
				r.Quotas[key], changes = value, append(changes, kadm.AlterClientQuotaOp{Key: key, Remove: true})
			}
		}
	}
	if len(changes) == 0 {
		return fmt.Errorf("there is no such quota for %s; `%s` lists the quotas", r.Flags(), c.Command("quota list"))
	}
	if err := alter(ctx, c, entity, changes); err != nil {
		return err
	}
	return c.Print(r, fmt.Sprintf("removed %s for %s", strings.Join(slices.Sorted(maps.Keys(r.Quotas)), " "), r.Flags()))
}

func list(ctx context.Context, c *client.Flags, entity kadm.ClientQuotaEntity, _ []string) error {
	rows, err := ops.Describe(ctx, c, entity, false)
	switch {
	case err != nil:
		return err
	case c.JSON():
		return output.PrintJSON(rows)
	case len(rows) == 0:
		c.Notef("no quotas")
		return nil
	}
	w := tabwriter.NewWriter(output.Verbatim, 0, 0, 2, ' ', 0)
	fmt.Fprintln(w, "ENTITY\tQUOTA\tVALUE")
	for _, l := range ops.LinesOf(rows) {
		fmt.Fprintf(w, "%s\t%s\t%s\n", l.Entity, l.Key, l.Value)
	}
	return w.Flush()
}

func alter(
	ctx context.Context, c *client.Flags, entity kadm.ClientQuotaEntity, changes []kadm.AlterClientQuotaOp,
) error {
	return c.WithAdmin(ctx, func(ctx context.Context, adm *kadm.Client) error {
		results, err := adm.AlterClientQuotas(ctx, []kadm.AlterClientQuotaEntry{{Entity: entity, Ops: changes}})
		for _, r := range results {
			if refusal := (*kerr.Error)(nil); errors.As(r.Err, &refusal) {
				return client.KafkaErrorf(refusal, "%s", cmp.Or(r.ErrMessage, refusal.Description))
			}
		}
		return err
	})
}
