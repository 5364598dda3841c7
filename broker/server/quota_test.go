package server

import (
	"io"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"

	"strandline/broker/api"
	"strandline/broker/quota"
	"strandline/broker/wire"
	"strandline/metadata/access"
	"strandline/metadata/config"
)

func quotasOf(t *testing.T, entity access.Entity, key string, value float64) *quota.Quotas {
	tables, err := access.Tables{}.Apply([]access.Row{access.Quota{Entity: entity, Key: key, Value: value}.Row()})
	require.NoError(t, err)
	q := quota.New(quota.Config{Window: config.QuotaWindow{Samples: 11, Sample: time.Second}})
	q.Update(func() access.Tables { return tables })
	return q
}

func TestPipelinedRequestsAreHeldToTheQuota(t *testing.T) {
	for _, silent := range []bool{false, true} {
		synctest.Test(t, func(t *testing.T) {
			h := &script{serve: func(*wire.Request) (api.DeferredResponse, bool, error) { return nil, silent, nil }}
			// A request has 10 bytes, so the quota is one request a second.
			s, m := startMemory(t, Config{
				Handler: h,
				Quotas:  quotasOf(t, access.Entity{User: access.DefaultName}, access.ProducerByteRate, 10),
			})
			c, began := m.dial(), time.Now()
			go func() { _, _ = c.Write(requests(wire.KeyProduce, make([]int32, 500)...)) }()
			if !silent {
				for range 11 {
					readAnswer(t, c)
				}
				require.Zero(t, time.Since(began), "the answer with the delay is sent before the delay")
			}
			go func() { _, _ = io.Copy(io.Discard, c) }()
			time.Sleep(100 * time.Second)
			require.InDelta(t, 100, len(h.startedNow()), 12)
			began = time.Now()
			require.NoError(t, s.Close(t.Context()))
			require.Zero(t, time.Since(began), "a muted connection does not delay a stop")
		})
	}
}

func TestAnExcessConnectionIsDelayedAndClosed(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s, m := startMemory(t, Config{
			Handler: &script{},
			Quotas:  quotasOf(t, access.Entity{IP: access.DefaultName}, access.ConnectionCreationRate, 1),
		})
		defer closeNow(t, s)
		for range 10 {
			c := m.dial()
			_, err := c.Write(request(wire.KeyProduce, 1))
			require.NoError(t, err)
			readAnswer(t, c)
		}
		began := time.Now()
		ended(t, m.dial())
		require.Equal(t, time.Second, time.Since(began))
	})
}
