package quota

import (
	"fmt"
	"slices"
	"strings"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"

	"strandline/metadata/access"
	"strandline/metadata/config"
)

var (
	window    = config.QuotaWindow{Samples: 11, Sample: time.Second}
	everyUser = access.Entity{User: access.DefaultName}
)

func tablesOf(t *testing.T, quotas ...access.Quota) access.Tables {
	var rows []access.Row
	for _, q := range quotas {
		rows = append(rows, q.Row())
	}
	tables, err := access.Tables{}.Apply(rows)
	require.NoError(t, err)
	return tables
}

func store(t *testing.T, q *Quotas, entity access.Entity, key string, value float64) {
	q.Update(func() access.Tables { return tablesOf(t, access.Quota{Entity: entity, Key: key, Value: value}) })
}

// limited runs a test on a fake clock, with one quota for every user.
func limited(t *testing.T, key string, value float64, test func(*testing.T, *Quotas)) {
	synctest.Test(t, func(t *testing.T) {
		q := New(Config{Window: window, MutationWindow: window})
		store(t, q, everyUser, key, value)
		test(t, q)
	})
}

func sleep(d time.Duration, wake <-chan struct{}) error {
	select {
	case <-time.After(d):
	case <-wake:
	}
	return nil
}

func produce(clientID string, bytes int) Request {
	return Request{Principal: "User:alice", ClientID: []byte(clientID), Bytes: bytes, Produce: true}
}

var other = Request{Principal: "User:alice", ClientID: []byte("app")}

func TestPrecedence(t *testing.T) {
	alice, app, each := access.NameOf("alice"), access.NameOf("app"), access.DefaultName
	order := []struct {
		entity              access.Entity
		otherApp, otherUser bool // share the account
	}{
		{entity: access.Entity{User: alice, ClientID: app}},
		{entity: access.Entity{User: alice, ClientID: each}},
		{entity: access.Entity{User: alice}, otherApp: true},
		{entity: access.Entity{User: each, ClientID: app}},
		{entity: access.Entity{User: each, ClientID: each}},
		{entity: access.Entity{User: each}, otherApp: true},
		{entity: access.Entity{ClientID: app}, otherUser: true},
		{entity: access.Entity{ClientID: each}, otherUser: true},
	}
	var quotas []access.Quota
	for i, rule := range slices.Backward(order) {
		quotas = append(quotas, access.Quota{Entity: rule.entity, Key: access.ProducerByteRate, Value: float64(i + 1)})
		tables := tablesOf(t, quotas...)
		l := limitOf(tables, produced, identity{"alice", "app"})
		require.EqualValues(t, i+1, l.perSecond)
		require.Equal(t, rule.otherApp, l == limitOf(tables, produced, identity{"alice", "web"}), i)
		require.Equal(t, rule.otherUser, l == limitOf(tables, produced, identity{"bob", "app"}), i)
		require.False(t, limitOf(tables, fetched, identity{"alice", "app"}).applies)
	}
}

func TestTheDelayIsTheExcessOverTheWindow(t *testing.T) {
	limited(t, access.ProducerByteRate, 1000, func(t *testing.T, q *Quotas) {
		c, began := q.Open(sleep), time.Now()
		require.NoError(t, c.Begin(produce("app", 10_000)))
		require.Zero(t, c.ThrottleMillis())
		require.NoError(t, c.Begin(produce("app", 2500)))
		require.EqualValues(t, 2500, c.ThrottleMillis())
		require.Zero(t, time.Since(began), "the excess is served at once")
		require.NoError(t, c.Begin(Request{Principal: "User:alice", ClientID: []byte("renamed")}))
		require.Equal(t, 2500*time.Millisecond, time.Since(began))
		require.Zero(t, c.ThrottleMillis())
	})
}

func TestAProducerIsHeldToItsQuota(t *testing.T) {
	for _, size := range []int{300, 20_000, 100_000} {
		for _, reconnect := range []bool{false, true} {
			limited(t, access.ProducerByteRate, 1000, func(t *testing.T, q *Quotas) {
				c, sent := q.Open(sleep), 0
				for began := time.Now(); time.Since(began) < 2000*time.Second; {
					if err := c.Begin(produce(fmt.Sprint(sent), size)); err == nil {
						sent += size
					} else {
						require.ErrorIs(t, err, ErrFarOverQuota)
					}
					if reconnect {
						c.Close()
						c = q.Open(sleep)
					}
				}
				require.InEpsilon(t, 2_000_000, sent, 0.11, "size %d, reconnect %v", size, reconnect)
			})
		}
	}
}

func TestAConsumerGetsItsQuotaWithAnyBatchSize(t *testing.T) {
	for _, batch := range []int{100, 7000, 100_000} {
		limited(t, access.ConsumerByteRate, 1000, func(t *testing.T, q *Quotas) {
			c, got, began := q.Open(sleep), 0, time.Now()
			for time.Since(began) < 2000*time.Second {
				require.NoError(t, c.Begin(other))
				most := c.CapFetchBytes(1 << 20)
				require.LessOrEqual(t, most, 11_000)
				bytes := max(most/batch, 1) * batch
				served := c.ChargeFetch(bytes)
				require.Equal(t, served, c.ThrottleMillis() == 0)
				if served {
					got += bytes
				}
			}
			require.LessOrEqual(t, got, int(time.Since(began).Milliseconds())+11_000+batch, batch)
			require.Greater(t, got, 1_100_000, batch)
		})
	}
}

func TestRequestTime(t *testing.T) {
	limited(t, access.RequestPercentage, 0.1, func(t *testing.T, q *Quotas) {
		c := q.Open(sleep)
		require.NoError(t, c.Begin(other))
		time.Sleep(time.Minute)
		c.ChargeRequestTime()
		require.Zero(t, c.ThrottleMillis(), "a wait is no work")
		served := 0
		for began := time.Now(); time.Since(began) < 200*time.Second; served++ {
			c = q.Open(sleep)
			require.NoError(t, c.Begin(other))
			time.Sleep(500 * time.Microsecond)
			c.ChargeRequestTime()
			require.LessOrEqual(t, c.ThrottleMillis(), int32(1000))
		}
		require.InEpsilon(t, 400, served, 0.2)
	})
}

func TestCostlyRequestsAreHeldToTheQuota(t *testing.T) {
	for _, c := range []struct {
		cost        time.Duration
		connections int
		reconnect   bool
	}{
		{3 * time.Millisecond, 1, false},
		{400 * time.Millisecond, 1, false},
		{400 * time.Millisecond, 1, true},
		{20 * time.Millisecond, 50, false},
	} {
		limited(t, access.RequestPercentage, 5, func(t *testing.T, q *Quotas) {
			const period = 1000 * time.Second
			began, used := time.Now(), make([]time.Duration, c.connections)
			var wg sync.WaitGroup
			for n := range used {
				wg.Go(func() {
					client := q.Open(sleep)
					for time.Since(began) < period && client.Begin(other) == nil {
						time.Sleep(c.cost)
						client.unchargedNanos.Add(int64(c.cost)) // a fake clock has no CPU time
						used[n] += c.cost
						client.End()
						if c.reconnect {
							client.Close()
							client = q.Open(sleep)
						}
					}
					client.Close()
				})
			}
			wg.Wait()
			var sum time.Duration
			for _, d := range used {
				sum += d
			}
			require.InEpsilon(t, 0.05, sum.Seconds()/period.Seconds(), 0.1, "%+v", c)
		})
	}
}

func TestMutations(t *testing.T) {
	limited(t, access.ControllerMutationRate, 1, func(t *testing.T, q *Quotas) {
		c := q.Open(sleep)
		require.NoError(t, c.Begin(other))
		require.True(t, c.ChargeMutation(1<<30, false))
		c.RefundMutation(1 << 30)
		require.True(t, c.ChargeMutation(15, true))
		require.Zero(t, c.ThrottleMillis())
		require.False(t, c.ChargeMutation(1, true))
		require.EqualValues(t, 4000, c.ThrottleMillis())

		old, began := q.Open(sleep), time.Now()
		require.NoError(t, old.Begin(other))
		require.True(t, old.ChargeMutation(2, false))
		require.Equal(t, 4*time.Second, time.Since(began))
		require.EqualValues(t, 2000, old.ThrottleMillis())
	})
}

func TestConnectionRate(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		q := New(Config{Window: window})
		store(t, q, access.Entity{IP: access.DefaultName}, access.ConnectionCreationRate, 2)
		for range 20 {
			require.Zero(t, q.ChargeConnection("192.0.2.1"))
		}
		for range 20 {
			require.Equal(t, 500*time.Millisecond, q.ChargeConnection("192.0.2.1"), "a refused connection is not charged")
		}
		require.Zero(t, q.ChargeConnection("192.0.2.2"))
		time.Sleep(11 * time.Second)
		require.Zero(t, q.ChargeConnection("192.0.2.1"))
	})
}

func TestAChangeEndsARunningDelay(t *testing.T) {
	for _, key := range []string{access.ProducerByteRate, access.ConsumerByteRate} { // raised, removed
		limited(t, access.ProducerByteRate, 1, func(t *testing.T, q *Quotas) {
			c, began := q.Open(sleep), time.Now()
			require.NoError(t, c.Begin(produce("app", 1_000_000)))
			time.AfterFunc(time.Second, func() { store(t, q, everyUser, key, 1e6) })
			require.NoError(t, c.Begin(other))
			require.Equal(t, time.Second, time.Since(began))
		})
	}
}

func TestInventedClientIDsTakeBoundedMemory(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		hits := 0
		q := New(Config{Window: window, LimitHit: func(string) { hits++ }})
		store(t, q, access.Entity{ClientID: access.DefaultName}, access.ProducerByteRate, 1000)
		c := q.Open(sleep)
		for i := range trackedClientsMax + 100 {
			require.NoError(t, c.Begin(produce(fmt.Sprint(i), 1)))
		}
		require.Len(t, q.accounts, trackedClientsMax+1)
		require.Len(t, q.disconnected, trackedClientsMax+1)
		require.Positive(t, hits)
		time.Sleep(2 * time.Minute)
		require.NoError(t, c.Begin(produce(strings.Repeat("x", 30_000), 1)))
		require.Len(t, q.accounts, 1)
		usage := q.Usage()
		require.Len(t, usage, 1)
		require.Len(t, usage[0].ClientID, clientNameBytesMax)
	})
}

func TestUsageSumsOpenAndClosedConnections(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		q := New(Config{Window: window})
		a, b := q.Open(sleep), q.Open(sleep)
		require.NoError(t, a.Begin(produce("app", 100)))
		a.Close()
		time.Sleep(30 * time.Second)
		require.NoError(t, b.Begin(produce("app", 20)))
		require.True(t, b.ChargeFetch(7))
		require.Equal(t, []Usage{{"alice", "app", 1, 30 * time.Second, Use{Produced: 120, Fetched: 7, Requests: 2}}},
			q.Usage())
		time.Sleep(45 * time.Second)
		require.EqualValues(t, 20, q.Usage()[0].Produced)
		time.Sleep(time.Minute)
		require.Empty(t, q.Usage())
	})
}

func TestARequestWithoutAQuotaTakesNoSharedLockAndAllocatesNothing(t *testing.T) {
	q := New(Config{Window: window})
	c, r := q.Open(sleep), produce(strings.Repeat("long", 20), 100)
	require.NoError(t, c.Begin(r))
	q.mu.Lock()
	defer q.mu.Unlock()
	require.Zero(t, testing.AllocsPerRun(100, func() {
		_ = c.Begin(r)
		c.ChargeFetch(c.CapFetchBytes(100))
		c.ChargeRequestTime()
		c.ThrottleMillis()
	}))
}
