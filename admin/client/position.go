package client

import (
	"fmt"
	"slices"
	"strconv"
	"strings"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"

	"strandline/admin/usage"
)

const PositionHelp = "earliest (or beginning), latest (or end), an offset, or @unix-ms"

// The names that Kafka's tools, kcat and librdkafka use for the two ends of a log.
var (
	earliestWords = []string{"earliest", "beginning", "smallest"}
	latestWords   = []string{"latest", "end", "largest"}
)

type positionKind int

const (
	AtEarliest positionKind = iota
	AtLatest
	AtOffset
	AtTime
)

// Position is a place in a log, as given to --offset and --to.
type Position struct {
	Kind positionKind
	N    int64 // an offset, or milliseconds since 1970
}

func (fl *Flags) ParsePosition(flag, value string) (Position, error) {
	digits, isTime := strings.CutPrefix(value, "@")
	n, err := strconv.ParseInt(digits, 10, 64)
	switch word := strings.ToLower(value); {
	case slices.Contains(earliestWords, word):
		return Position{Kind: AtEarliest}, nil
	case slices.Contains(latestWords, word):
		return Position{Kind: AtLatest}, nil
	case err != nil || n < 0:
		return Position{}, usage.Errorf("%s %s: want %s", flag, value, PositionHelp)
	case isTime:
		if n >= 1e9 && n < 1e10 { // looks like Unix seconds; only warn, because some producers do write such timestamps
			fl.Notef(
				"warning: %s %s is in January 1970, because the unit is milliseconds; if you meant seconds, give %[2]s000",
				flag, value)
		}
		return Position{AtTime, n}, nil
	}
	return Position{AtOffset, n}, nil
}

func (p Position) ClientOffset() kgo.Offset {
	switch p.Kind {
	case AtEarliest:
		return kgo.NewOffset().AtStart()
	case AtLatest:
		return kgo.NewOffset().AtEnd()
	case AtTime:
		return kgo.NewOffset().AfterMilli(p.N)
	default:
		return kgo.NewOffset().At(p.N)
	}
}

func ListedOffset(listed kadm.ListedOffsets, topic string, partition int32) (kadm.ListedOffset, error) {
	l, ok := listed.Lookup(topic, partition)
	if !ok {
		return l, fmt.Errorf("topic %s partition %d: %w", topic, partition, kerr.UnknownTopicOrPartition)
	}
	if l.Err != nil {
		return l, fmt.Errorf("topic %s partition %d: %w", topic, partition, l.Err)
	}
	return l, nil
}
