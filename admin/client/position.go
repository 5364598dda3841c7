package client

import (
	"errors"
	"fmt"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"

	"strandline/admin/output"
	"strandline/admin/usage"
	"strandline/internal/quantity"
)

const PositionHelp = "earliest (or beginning), latest (or end), an offset, " + quantity.TimeOrAgeHelp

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

// Position is a place in a log, as given to --offset, --until, --to and --before.
type Position struct {
	Kind positionKind
	N    int64 // an offset, or milliseconds since 1970
}

func (fl *Flags) ParsePosition(flag, value string) (Position, error) {
	switch word := strings.ToLower(value); {
	case slices.Contains(earliestWords, word):
		return Position{Kind: AtEarliest}, nil
	case slices.Contains(latestWords, word):
		return Position{Kind: AtLatest}, nil
	}
	if offset, err := strconv.ParseInt(value, 10, 64); err == nil && offset >= 0 {
		return Position{AtOffset, offset}, nil
	}
	at, err := quantity.ParseTimeOrAge(value, time.Now())
	if errors.Is(err, quantity.ErrNotATime) {
		err = errors.New("want " + PositionHelp)
	}
	if err != nil {
		return Position{}, usage.Errorf("%s %s: %w", flag, output.ShellQuote(value), err)
	}
	ms := max(at.UnixMilli(), 0) // in ListOffsets, negative timestamps have special meanings
	// Unix seconds get only a warning, because some producers do write such timestamps.
	if strings.HasPrefix(value, "@") && ms >= 1e9 && ms < 1e10 {
		fl.Notef(
			"warning: %s %s is in January 1970, because the unit is milliseconds; if you meant seconds, give %[2]s000",
			flag, value)
	}
	return Position{AtTime, ms}, nil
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
