package command

import (
	"testing"

	"github.com/stretchr/testify/require"

	"strandline/internal/fieldtest"
	"strandline/metadata/catalog"
	"strandline/metadata/request"
)

// TestGolden checks that samples has every kind of record.
func TestACommandKeepsEveryField(t *testing.T) {
	for kind, shape := range samples {
		t.Run(kind, func(t *testing.T) {
			for name, r := range fieldtest.Samples(shape) {
				requireRoundTrip(t, wrap(withPossibleValues(r)), name)
			}
		})
	}
}

func TestACommandKeepsEveryFieldOfItsHeader(t *testing.T) {
	c := fieldtest.Full(Command{Records: []Record{TopicDeleted{}}})
	c.Level = Level
	requireRoundTrip(t, c, fieldtest.Guide)
}

func requireRoundTrip(t *testing.T, want Command, name string) {
	t.Helper()
	b, err := Encode(want)
	require.NoError(t, err, name)
	got, err := Decode(b)
	require.NoError(t, err, name)
	require.Equal(t, want, got, name)
}

// withPossibleValues corrects what the controller never writes, and the format cannot hold.
func withPossibleValues(r Record) Record {
	switch r := r.(type) {
	case ConfigsChanged:
		r.Kind = request.BrokerResource
		return r
	case SegmentChanged:
		if started, ok := r.Event.(catalog.StartedEvent); ok && started.Rewrite {
			started.Ahead = false
			r.Event = started
		}
		return r
	}
	return r
}
