package verify

import (
	"testing"

	"github.com/stretchr/testify/require"

	"strandline/tiering/objstore"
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
