package objstore_test

import (
	"errors"
	"fmt"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"strandline/internal/finding"
	"strandline/tiering/objstore"
)

func TestRequestsThatFailForOneFaultHaveOneSummary(t *testing.T) {
	const want = "a request in b: access denied (no right to b/...); check the key"
	for i, verb := range []objstore.Verb{objstore.VerbGet, objstore.VerbPut} {
		key := fmt.Sprint("object-", i)
		cause := fmt.Errorf("RequestID: %d, %w", i, errors.New("no right to b/"+key))
		err := &objstore.Error{Op: verb, Key: key, Bucket: "b", Cause: cause, Remedy: "check the key"}
		err.Class = objstore.ErrAccess
		require.Equal(t, want, objstore.Summary(fmt.Errorf("upload %s: %w", key, err)))
		inContext := objstore.DescribeInContext("upload-fails", fmt.Errorf("upload: %w", err))
		require.Equal(t, "upload: "+want, inContext.Text)
		require.Equal(t, "upload: "+finding.SeeStoreError, inContext.TextBelow(objstore.FaultCode(err)))
		require.Equal(t, "slow: "+want, objstore.Summary(fmt.Errorf("%w: %w", errors.New("slow"), err)))

		err.Class = objstore.ErrStalled
		require.NotContains(t, objstore.Summary(err), "(")
	}
}

func TestOtherErrorsKeepTheirText(t *testing.T) {
	for _, cause := range []error{errors.New("disk"), &objstore.Error{Key: "k", Class: objstore.ErrNotFound}} {
		err := fmt.Errorf("read: %w", cause)
		require.Equal(t, err.Error(), objstore.Summary(err))
		require.Empty(t, objstore.FaultCode(err))
	}
}

func TestBriefIsOneShortSentence(t *testing.T) {
	cause := fmt.Errorf("RequestID: 7, %w", errors.New("no right"))
	err := &objstore.Error{
		Op:     objstore.VerbGet,
		Key:    "k",
		Bucket: "b",
		Class:  objstore.ErrAccess,
		Cause:  cause,
		Remedy: "r",
	}
	require.Equal(t, "access denied (no right)", err.Brief())
	err.Cause = errors.New(strings.Repeat("ü", 1000))
	require.Equal(t, "access denied ("+strings.Repeat("ü", 100)+"...)", err.Brief())
	err.Class, err.Cause = objstore.ErrNotFound, nil
	require.Contains(t, err.Brief(), `"k": no such object`)
}
