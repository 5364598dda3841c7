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

	"github.com/dustin/go-humanize"
	"github.com/spf13/cobra"
	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"strandline/admin/client"
	"strandline/admin/output"
	"strandline/admin/usage"
	"strandline/metadata/access"
)

const help = `Quotas limit a user, a client id, both together, or an IP address. Each counts per broker.

  producer_byte_rate        bytes per second, such as 1048576 or 1MiB
  consumer_byte_rate        bytes per second
  request_percentage        time spent on requests; 100 is one core
  controller_mutation_rate  partitions created or deleted per second
  connection_creation_rate  new connections per second; only for an address

A default gives each user, client id or address without a quota of its own a separate one.`

const example = `  strandline quota top
  strandline quota set --client-id loader producer_byte_rate=10MiB
  strandline quota set --default-user consumer_byte_rate=50MiB
  strandline quota remove --client-id loader`

var keys = []string{
	access.ProducerByteRate, access.ConsumerByteRate, access.RequestPercentage, access.ControllerMutationRate, access.ConnectionCreationRate,
}

// entityTypes are Kafka's names, which are also the names of the flags.
var entityTypes = []string{"user", "client-id", "ip"}

// Command returns the family of commands.
func Command(c *client.Flags) *cobra.Command {
	cmd := usage.ParentOf(&cobra.Command{Use: "quota", Short: "Limit clients, and show the busiest ones", Long: help, Example: example})
	c.AddTo(cmd)
	cmd.AddCommand(
		withEntity(c, set, &cobra.Command{Use: "set KEY=VALUE...", Short: "Set quotas of a user, a client id or an address", Long: help}),
		withEntity(c, list, &cobra.Command{Use: "list", Short: "List the quotas, or those that name an entity", Args: usage.ExactArgs(0, "no argument")}),
		withEntity(c, remove, &cobra.Command{Use: "remove [KEY...]", Aliases: []string{"delete"}, Short: "Remove some or all quotas of an entity", ValidArgs: keys}),
		newTop(c))
	return cmd
}

// withEntity gives cmd the flags that name an entity, and passes that entity to run.
func withEntity(c *client.Flags, run func(context.Context, *client.Flags, kadm.ClientQuotaEntity, []string) error, cmd *cobra.Command) *cobra.Command {
	fl := cmd.Flags()
	for _, t := range entityTypes {
		fl.String(t, "", "the "+t+" with this `name`")
		fl.Bool("default-"+t, false, "the default for every "+t)
	}
	usage.OneValue(fl, entityTypes...)
	cmd.RunE = func(cmd *cobra.Command, args []string) error {
		var entity kadm.ClientQuotaEntity
		for _, t := range entityTypes {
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

// row is the quotas of one entity. A null name is the default.
type row struct {
	Entity map[string]*string `json:"entity"`
	Quotas map[string]float64 `json:"quotas"`
}

func rowOf(entity kadm.ClientQuotaEntity) row {
	r := row{map[string]*string{}, map[string]float64{}}
	for _, part := range entity {
		r.Entity[part.Type] = part.Name
	}
	return r
}

// flags returns the entity as the flags that name it.
func (r row) flags() string {
	var words []string
	for _, t := range entityTypes {
		if name, ok := r.Entity[t]; name != nil {
			words = append(words, "--"+t, output.ShellWord(*name))
		} else if ok {
			words = append(words, "--default-"+t)
		}
	}
	return strings.Join(words, " ")
}

func isBytes(key string) bool {
	return key == access.ProducerByteRate || key == access.ConsumerByteRate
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
	if value, err = strconv.ParseFloat(text, 64); err != nil && isBytes(key) {
		var n uint64
		n, err = humanize.ParseBytes(text)
		value = float64(n)
	}
	if err != nil || value <= 0 || math.IsNaN(value) || math.IsInf(value, 0) {
		return "", 0, usage.Errorf("%s needs a number above 0, as in %[1]s=100", key)
	}
	return key, value, nil
}

func set(ctx context.Context, c *client.Flags, entity kadm.ClientQuotaEntity, args []string) error {
	if len(args) == 0 {
		return usage.Errorf("give a quota, as in producer_byte_rate=10MiB")
	}
	r := rowOf(entity)
	var changes []kadm.AlterClientQuotaOp
	for _, arg := range args {
		key, value, err := parseSetting(arg)
		if err != nil {
			return err
		}
		r.Quotas[key], changes = value, append(changes, kadm.AlterClientQuotaOp{Key: key, Value: value})
	}
	if err := alter(ctx, c, entity, changes); err != nil {
		return err
	}
	return c.Print(r, fmt.Sprintf("set %s for %s", strings.Join(args, " "), r.flags()))
}

func remove(ctx context.Context, c *client.Flags, entity kadm.ClientQuotaEntity, args []string) error {
	for _, key := range args {
		if err := checkKey(key); err != nil {
			return err
		}
	}
	found, err := describe(ctx, c, entity, true)
	if err != nil {
		return err
	}
	r := rowOf(entity)
	var changes []kadm.AlterClientQuotaOp
	for _, stored := range found {
		for key, value := range stored.Quotas {
			if len(args) == 0 || slices.Contains(args, key) {
				r.Quotas[key], changes = value, append(changes, kadm.AlterClientQuotaOp{Key: key, Remove: true})
			}
		}
	}
	if len(changes) == 0 {
		return fmt.Errorf("there is no such quota for %s; `%s` lists the quotas", r.flags(), c.Command("quota list"))
	}
	if err := alter(ctx, c, entity, changes); err != nil {
		return err
	}
	return c.Print(r, fmt.Sprintf("removed %s for %s", strings.Join(slices.Sorted(maps.Keys(r.Quotas)), " "), r.flags()))
}

func list(ctx context.Context, c *client.Flags, entity kadm.ClientQuotaEntity, _ []string) error {
	rows, err := describe(ctx, c, entity, false)
	switch {
	case err != nil:
		return err
	case c.JSON():
		return output.PrintJSON(rows)
	case len(rows) == 0:
		c.Notef("no quotas")
		return nil
	}
	w := tabwriter.NewWriter(output.Stdout, 0, 0, 2, ' ', 0)
	fmt.Fprintln(w, "ENTITY\tQUOTA\tVALUE")
	for _, l := range linesOf(rows) {
		fmt.Fprintf(w, "%s\t%s\t%s\n", l.Entity, l.Key, l.Value)
	}
	return w.Flush()
}

// Line is one quota as quota list prints it. Entity is the flags that name the entity.
type Line struct{ Entity, Key, Value string }

// List returns all quotas.
func List(ctx context.Context, c *client.Flags) ([]Line, error) {
	rows, err := describe(ctx, c, nil, false)
	return linesOf(rows), err
}

func linesOf(rows []row) (lines []Line) {
	for _, r := range rows {
		for _, key := range slices.Sorted(maps.Keys(r.Quotas)) {
			value := strconv.FormatFloat(r.Quotas[key], 'f', -1, 64)
			if isBytes(key) {
				value += " (" + output.SizeText(int64(r.Quotas[key])) + "/s)"
			}
			lines = append(lines, Line{r.flags(), key, value})
		}
	}
	return lines
}

// describe returns the entities that have the given parts, and with exact no others.
func describe(ctx context.Context, c *client.Flags, entity kadm.ClientQuotaEntity, exact bool) ([]row, error) {
	var filter []kadm.DescribeClientQuotaComponent
	for _, part := range entity {
		match := kadm.DescribeClientQuotaComponent{Type: part.Type, MatchName: part.Name}
		if part.Name == nil {
			match.MatchType = kmsg.QuotasMatchTypeDefault
		}
		filter = append(filter, match)
	}
	var found kadm.DescribedClientQuotas
	err := c.WithAdmin(ctx, func(ctx context.Context, adm *kadm.Client) (err error) {
		found, err = adm.DescribeClientQuotas(ctx, exact, filter)
		return err
	})
	rows := []row{}
	for _, q := range found {
		r := rowOf(q.Entity)
		for _, v := range q.Values {
			r.Quotas[v.Key] = v.Value
		}
		rows = append(rows, r)
	}
	slices.SortFunc(rows, func(a, b row) int { return cmp.Compare(a.flags(), b.flags()) })
	return rows, err
}

func alter(ctx context.Context, c *client.Flags, entity kadm.ClientQuotaEntity, changes []kadm.AlterClientQuotaOp) error {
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
