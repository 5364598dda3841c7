package topic

import (
	"context"
	"fmt"
	"maps"
	"slices"
	"strings"

	"github.com/twmb/franz-go/pkg/kadm"

	"strandline/admin/client"
	"strandline/admin/output"
	"strandline/metadata/config"
)

// Difference is a way in which a topic differs from the one that a command would create.
type Difference struct {
	Setting string `json:"setting"` // partitions, replicationFactor or a config key
	Wanted  string `json:"wanted"`
	Actual  string `json:"actual"` // "unknown" if the user may not read it
}

func (d Difference) String() string {
	return fmt.Sprintf("%s is %s, where you asked for %s", d.Setting, output.OrDash(d.Actual), output.OrDash(d.Wanted))
}

// Differences compares a topic with the arguments of Create. It leaves out what those leave to the defaults.
func Differences(
	ctx context.Context, c *client.Flags, name string, partitions int32, replication int16, pairs []string,
) (differences []Difference, err error) {
	wanted, err := parseKeyValuePairs(pairs)
	if err != nil {
		return nil, err
	}
	t, err := c.FindTopic(ctx, name)
	if err != nil {
		return nil, err
	}
	var settings Settings
	if len(wanted) > 0 {
		err = c.WithConn(ctx, func(ctx context.Context, conn *client.Connection) (err error) {
			settings, err = readSettingsIfAllowed(ctx, conn, name)
			return err
		})
	}
	return append(layoutDifferences(t, partitions, replication), settings.differences(wanted)...), err
}

func layoutDifferences(t kadm.TopicDetail, partitions int32, replication int16) (differences []Difference) {
	if partitions >= 0 && int(partitions) != len(t.Partitions) {
		differences = append(differences, Difference{"partitions", fmt.Sprint(partitions), fmt.Sprint(len(t.Partitions))})
	}
	for _, p := range t.Partitions.Sorted() {
		if replication >= 0 && int(replication) != len(p.Replicas) {
			return append(differences, Difference{"replicationFactor", fmt.Sprint(replication), fmt.Sprint(len(p.Replicas))})
		}
	}
	return differences
}

// differences compares the values in effect. s is empty if the user may not read it.
func (s Settings) differences(wanted map[string]*string) (differences []Difference) {
	for _, key := range slices.Sorted(maps.Keys(wanted)) {
		value := *wanted[key]
		switch i := slices.IndexFunc(s, func(c kadm.Config) bool { return c.Key == key }); {
		case len(s) == 0:
			differences = append(differences, Difference{key, value, "unknown"})
		case i < 0:
			differences = append(differences, Difference{key, value, ""})
		case canonicalValue(key, value) != canonicalValue(key, s[i].MaybeValue()):
			differences = append(differences, Difference{key, value, s[i].MaybeValue()})
		}
	}
	return differences
}

// canonicalValue gives equal values the same text, such as 0.50 and 0.5, or two orders of a list.
func canonicalValue(key, value string) string {
	for _, v := range config.DescribeTopic(config.Layers{Topic: map[string]string{key: value}}) {
		if v.Name == key && v.Source == config.SourceTopic {
			value = v.Value
		}
	}
	return strings.Join(slices.Sorted(strings.SplitSeq(value, ",")), ",")
}
