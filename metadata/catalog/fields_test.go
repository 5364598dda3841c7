package catalog_test

import (
	"testing"

	"github.com/stretchr/testify/require"

	"strandline/internal/fieldtest"
	. "strandline/metadata/catalog"
)

func TestAStoredSegmentKeepsEveryField(t *testing.T) {
	for _, state := range []State{Started, Live, Replaced, Expired} {
		for name, want := range fieldtest.Samples(Segment{}) {
			want.State = state
			got, err := DecodeSegment(AppendSegment(nil, want))
			require.NoError(t, err, name)
			require.Equal(t, want, got, name)
		}
	}
}

func TestAStoredSummaryKeepsEveryField(t *testing.T) {
	for name, want := range fieldtest.Samples(Summary{}) {
		got, err := DecodeSummary(AppendSummary(nil, want))
		require.NoError(t, err, name)
		require.Equal(t, want, got, name)
	}
}

func TestAStoredDeletedTopicKeepsEveryField(t *testing.T) {
	for name, want := range fieldtest.Samples(DeletedTopic{}) {
		got, err := DecodeDeletedTopic(want.Topic, AppendDeletedTopic(nil, want))
		require.NoError(t, err, name)
		require.Equal(t, want, got, name)
	}
}
