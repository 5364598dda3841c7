package quota

import (
	"cmp"
	"context"
	"maps"
	"slices"
	"strconv"
	"strings"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kmsg"

	"strandline/admin/client"
	"strandline/admin/output"
	"strandline/metadata/access"
)

// EntityTypes are Kafka's quota entity types, which are also the names of the flags.
var EntityTypes = []string{"user", "client-id", "ip"}

// row holds the quotas of one entity. A nil name in Entity means the default entity of that type.
type row struct {
	Entity map[string]*string `json:"entity"`
	Quotas map[string]float64 `json:"quotas"`
}

func RowOf(entity kadm.ClientQuotaEntity) row {
	r := row{map[string]*string{}, map[string]float64{}}
	for _, part := range entity {
		r.Entity[part.Type] = part.Name
	}
	return r
}

// Flags returns the entity as the flags that name it.
func (r row) Flags() string {
	var words []string
	for _, t := range EntityTypes {
		if name, ok := r.Entity[t]; name != nil {
			words = append(words, "--"+t, output.ShellQuote(*name))
		} else if ok {
			words = append(words, "--default-"+t)
		}
	}
	return strings.Join(words, " ")
}

func IsByteRate(key string) bool {
	return key == access.ProducerByteRate || key == access.ConsumerByteRate
}

// Line is one quota as quota list prints it. Entity is the flags that name the entity.
type Line struct{ Entity, Key, Value string }

// List returns all quotas.
func List(ctx context.Context, c *client.Flags) ([]Line, error) {
	rows, err := Describe(ctx, c, nil, false)
	return LinesOf(rows), err
}

func LinesOf(rows []row) (lines []Line) {
	for _, r := range rows {
		for _, key := range slices.Sorted(maps.Keys(r.Quotas)) {
			value := strconv.FormatFloat(r.Quotas[key], 'f', -1, 64)
			if IsByteRate(key) {
				value += " (" + output.SizeText(int64(r.Quotas[key])) + "/s)"
			}
			lines = append(lines, Line{r.Flags(), key, value})
		}
	}
	return lines
}

// Describe returns the quotas of the entities that match entity. If exact is set, entities with extra components are
// excluded.
func Describe(ctx context.Context, c *client.Flags, entity kadm.ClientQuotaEntity, exact bool) ([]row, error) {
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
		r := RowOf(q.Entity)
		for _, v := range q.Values {
			r.Quotas[v.Key] = v.Value
		}
		rows = append(rows, r)
	}
	slices.SortFunc(rows, func(a, b row) int { return cmp.Compare(a.Flags(), b.Flags()) })
	return rows, err
}
