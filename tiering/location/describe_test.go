package location

import (
	"errors"
	"fmt"
	"testing"

	"github.com/stretchr/testify/require"

	"strandline/internal/finding"
	"strandline/tiering/manifest"
	"strandline/tiering/objstore"
)

func TestWhateverOneFaultCausesRefersToItsError(t *testing.T) {
	for _, fault := range []error{
		&objstore.Error{Op: objstore.VerbPut, Class: objstore.ErrAccess, Remedy: "marker"},
		&objstore.Error{Op: objstore.VerbGet, Class: objstore.ErrInvalid, Remedy: "marker"},
		&objstore.Error{Op: objstore.VerbGet, Class: manifest.ErrCorrupt, Remedy: "marker"},
		fmt.Errorf("%w: marker", ErrOwnedByOtherCluster),
		fmt.Errorf("%w: marker", ErrClaimedByDiskCopy),
	} {
		headline := DescribeOutage(fault)
		require.NotEqual(t, HoldOf(fault).Code, headline.Code, "the hold has a remedy that the headline lacks")
		for _, err := range []error{fmt.Errorf("upload: %w", fault), &renewalError{fault}, HoldOf(fault).Err()} {
			f := Describe(err)
			require.Contains(t, f.TextBelow("another-fault"), "marker")
			require.NotContains(t, f.TextBelow(headline.Cause), "marker")
			require.Contains(t, f.TextBelow(headline.Cause), finding.SeeStoreError)
		}
	}
}

func TestAnErrorWithoutACodeIsRepeatedOnlyByItsOwnHold(t *testing.T) {
	outage := errors.New("the record of the claim is damaged")
	headline := DescribeOutage(outage)
	require.NotContains(t, HoldOf(outage).Below(headline.Cause).String(), "damaged")
	require.Equal(t, "a bad block", Describe(errors.New("a bad block")).TextBelow(headline.Cause))
	require.Zero(t, DescribeOutage(nil))
}
