package location

import (
	"context"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"

	"strandline/tiering/objstore"
	"strandline/tiering/objstore/mem"
)

// unconditional is a slow store that ignores the condition of a put.
type unconditional struct {
	objstore.Store
	delay time.Duration
}

func (u unconditional) Put(
	ctx context.Context, key string, body objstore.Body, o objstore.PutOptions,
) (objstore.Info, error) {
	time.Sleep(u.delay)
	o.IfAbsent = false
	return u.Store.Put(ctx, key, body, o)
}

func TestBrokersStartTogetherAndOneReturnsWiped(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		store := mem.New()
		startEmpty := func(id int32) *Ownership {
			var record []byte
			o := NewOwnership(OwnershipConfig{
				Store:     unconditional{store, time.Duration(id) * time.Millisecond},
				ClusterID: "c",
				Together:  true,
				Lease: LeaseConfig{
					Interval: time.Second, Broker: id,
					Load: func() ([]byte, error) { return record, nil }, Save: func(b []byte) error { record = b; return nil },
				},
			})
			o.Start()
			t.Cleanup(func() { require.NoError(t, o.Close(context.Background())) })
			return o
		}
		brokers := []*Ownership{startEmpty(1), startEmpty(2), startEmpty(3)}
		time.Sleep(time.Minute)
		brokers[1].lease.cancel() // killed, so the claim is not released
		brokers[1] = startEmpty(2)
		_, err := brokers[1].Check(t.Context())
		require.NoError(t, err, "uploads need not wait")
		time.Sleep(time.Minute)
		for _, o := range brokers {
			require.NoError(t, o.MayDelete())
		}
	})
}
