package manifest

import (
	"testing"

	"github.com/stretchr/testify/require"

	"strandline/internal/fieldtest"
)

// These tests use compacted manifests, because only those store every field.

func TestAManifestKeepsEveryField(t *testing.T) {
	for name, want := range fieldtest.Samples(Manifest{}) {
		want.Generation = max(want.Generation, 1)
		putInOrder(want.Segments)
		got, err := Decode("key", want.Encode())
		require.NoError(t, err, name)
		require.Equal(t, &want, got, name)
	}
}

func TestARunKeepsEveryField(t *testing.T) {
	for name, want := range fieldtest.Samples(Run{}) {
		want.Compacted = true
		putInOrder(want.Segments)
		got, err := DecodeRun("key", want.Encode())
		require.NoError(t, err, name)
		require.Equal(t, &want, got, name)
	}
}

// putInOrder raises offsets until no segment ends before its base, or overlaps the one before it.
func putInOrder(list []Segment) {
	for i := range list {
		if i > 0 {
			list[i].Base = max(list[i].Base, list[i-1].End)
		}
		list[i].End = max(list[i].End, list[i].Base)
	}
}
