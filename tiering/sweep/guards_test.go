package sweep

import (
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"strandline/internal/expiry/expirytest"
	"strandline/metadata/request"
	"strandline/tiering/archive/tiertest"
)

func TestNewRefusesAMissingGuard(t *testing.T) {
	wired := Config{
		Expiry:       expirytest.Clock(time.Now),
		Due:          tiertest.NewCatalog().Due,
		Responsible:  tiertest.Responsible,
		KeepsRecords: tiertest.KeepsNoRecords,
		Clustered:    tiertest.NotClustered,
		Confirm:      tiertest.Allow,
	}
	require.NotPanics(t, func() { require.NoError(t, New(wired).Close()) })
	for name, unwire := range map[string]func(*Config){
		"Expiry":       func(c *Config) { c.Expiry = nil },
		"Responsible":  func(c *Config) { c.Responsible = nil },
		"KeepsRecords": func(c *Config) { c.KeepsRecords = nil },
		"Clustered":    func(c *Config) { c.Clustered = nil },
		"Confirm":      func(c *Config) { c.Confirm = nil },
	} {
		cfg := wired
		unwire(&cfg)
		require.Panics(t, func() { New(cfg) }, name)
	}
}

func TestATopicsDeletionDuringItsSweepIsNoFailure(t *testing.T) {
	for _, known := range []bool{false, true} {
		inSteps(t, func(t *testing.T, s *stepped) {
			s.expireFirst()
			s.onConfirm(1, func() error {
				if known {
					s.topic = nil
					return errCutOff
				}
				return request.Refuse(request.ErrUnknownTopicID, "deleted")
			})
			s.sweep()
			require.Zero(t, s.counts.failures.Load())
		})
	}
}
