package server

import (
	"net"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"

	"strandline/broker/wire"
	"strandline/metadata/config"
)

func setLimits(s *Server, settings ...string) {
	static := map[string]string{}
	for _, setting := range settings {
		key, value, _ := strings.Cut(setting, "=")
		static[key] = value
	}
	s.SetLimits(config.EffectiveConnections(config.Layers{Static: static}, []config.Endpoint{{Name: "TEST"}}))
}

func requireServed(t *testing.T, c net.Conn) {
	t.Helper()
	_, err := c.Write(requests(wire.KeyMetadata, 1))
	require.NoError(t, err)
	require.Equal(t, int32(1), readAnswer(t, c))
}

func TestALimitOfZeroAdmitsNoClientUntilItIsRaised(t *testing.T) {
	for _, key := range []string{"max.connections", "listener.name.test.max.connections"} {
		synctest.Test(t, func(t *testing.T) {
			metrics := NewMetrics(nil)
			s, m := startMemory(t, Config{Handler: &script{}, Metrics: metrics})
			setLimits(s, key+"=0")
			first := m.dial()
			synctest.Wait()
			require.Zero(t, valueOf(t, metrics.connections))
			setLimits(s, key+"=1")
			requireServed(t, first)
			second := m.dial()
			synctest.Wait()
			require.Equal(t, 1.0, valueOf(t, metrics.connections))
			require.NoError(t, first.Close())
			requireServed(t, second)
			waiting := m.dial()
			closeNow(t, s)
			ended(t, waiting)
		})
	}
}

func TestZeroPerAddressRefusesHostsWithoutAnOverride(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s, m := startMemory(t, Config{Handler: &script{}})
		setLimits(s, "max.connections.per.ip=0", "max.connections.per.ip.overrides=127.0.0.2:5")
		began := time.Now()
		ended(t, m.dial())
		require.Zero(t, time.Since(began), "closed at once, not as idle")
		closeNow(t, s)
	})
}

func TestLoweringTheLimitClosesTheLeastRecentlyUsed(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		metrics := NewMetrics(nil)
		s, m := startMemory(t, Config{Handler: &script{}, Metrics: metrics})
		busy, quiet := m.dial(), m.dial()
		time.Sleep(time.Second)
		requireServed(t, busy)
		setLimits(s, "max.connections=1")
		ended(t, quiet)
		requireServed(t, busy)
		synctest.Wait()
		require.Equal(t, 1.0, valueOf(t, metrics.closed.WithLabelValues(reasonMaxConnections)))
		closeNow(t, s)
	})
}

func TestTheProtectedListenerDisplacesClients(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s, clients, brokers := New(Config{Handler: &script{}, ProtectedListener: "BROKERS"}), newMemory(), newMemory()
		s.AddListener("TEST", clients)
		s.AddListener("BROKERS", brokers)
		setLimits(s, "max.connections=1")
		require.NoError(t, s.Serve())
		client := clients.dial()
		requireServed(t, client)
		a, b := brokers.dial(), brokers.dial()
		ended(t, client)
		requireServed(t, a)
		requireServed(t, b)
		closeNow(t, s)
	})
}

func TestTheCreationRateDelaysConnections(t *testing.T) {
	for setting, want := range map[string]time.Duration{
		"max.connection.creation.rate=2":                    2 * time.Second,
		"listener.name.test.max.connection.creation.rate=2": 2 * time.Second,
		"max.connection.creation.rate=0":                    5 * time.Second,
		"max.connection.creation.rate=2147483647":           0,
	} {
		synctest.Test(t, func(t *testing.T) {
			s, m := startMemory(t, Config{Handler: &script{}})
			setLimits(s, setting)
			began := time.Now()
			for range 6 {
				requireServed(t, m.dial())
			}
			require.Equal(t, want, time.Since(began), setting)
			closeNow(t, s)
		})
	}
}
