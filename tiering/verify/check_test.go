package verify

import (
	"testing"

	"github.com/stretchr/testify/require"

	"strandline/tiering/objstore"
	"strandline/tiering/objstore/faultstore"
	"strandline/tiering/objstore/mem"
)

func TestAFaultOfTheCredentialsMakesNoObjectBad(t *testing.T) {
	for class, want := range map[error]Problem{
		objstore.ErrNoCredentials:  "",
		objstore.ErrBadCredentials: "",
		objstore.ErrUnavailable:    "",
		objstore.ErrAccess:         Unreadable,
		objstore.ErrEncryptionKey:  Unreadable,
	} {
		require.Equal(t, want, problemOf(&objstore.Error{Class: class}), class)
	}
}

// A store may refuse revoked keys with the same answer as one forbidden object.
func TestADenialMakesAnObjectBadOnlyWhileTheStoreServesOtherRequests(t *testing.T) {
	store := faultstore.New(mem.New(), 1)
	ve := &verification{Config: Config{Store: store}}
	store.Add(faultstore.Rule{Verb: objstore.VerbGet, Class: objstore.ErrAccess})
	bad, err := ve.checkMetadataObject(t.Context(), store, "key", nil)
	require.NoError(t, err)
	require.Equal(t, Unreadable, bad[0].Problem)

	store.Add(faultstore.Rule{Verb: objstore.VerbList, Class: objstore.ErrAccess})
	bad, err = ve.checkMetadataObject(t.Context(), store, "key", nil)
	require.ErrorIs(t, err, objstore.ErrAccess)
	require.Empty(t, bad)
}
