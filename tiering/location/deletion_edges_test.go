package location

import (
	"testing"

	"github.com/stretchr/testify/require"

	"strandline/tiering/objstore"
	"strandline/tiering/objstore/mem"
)

func TestOnlyTheOldestClaimsAreDropped(t *testing.T) {
	store := mem.New()
	o := NewOwnership(OwnershipConfig{Store: store})
	for _, key := range []string{o.claimKey(1), o.claimKey(2)} {
		_, err := store.Put(t.Context(), key, objstore.NewBytesBody([]byte("x")), objstore.PutOptions{})
		require.NoError(t, err)
	}
	o.lease.mine.Number = claimsKept + 2
	o.dropOldClaims(t.Context())
	_, err := store.Head(t.Context(), o.claimKey(1))
	require.ErrorIs(t, err, objstore.ErrNotFound)
	_, err = store.Head(t.Context(), o.claimKey(2))
	require.NoError(t, err)
}
