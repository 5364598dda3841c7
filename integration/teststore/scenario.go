package main

import (
	"errors"
	"fmt"
	"math/rand/v2"
	"slices"
	"testing"

	"github.com/stretchr/testify/require"

	"strandline/tiering/objstore"
)

// The topics of the scenario.
const (
	kept      = "kept"
	compacted = "compacted"
	expiring  = "expiring"
)

// segmentBytes makes a full segment an upload in two parts.
const segmentBytes = partBytes + (1 << 20)

// A scenario takes one cluster through the life of its records. Each step needs the one before.
type scenario struct {
	start  func(*testing.T) *broker // starts a broker with empty disks on the store
	store  objstore.Store
	broker *broker
	random *rand.ChaCha8
	want   map[string][]digest // the records that each topic must have
}

func runScenario(t *testing.T, binary string, environ []string, cluster place) {
	store, err := cluster.open(t.Context())
	require.NoError(t, err)
	defer func() { _ = store.Close() }()
	s := &scenario{
		start:  func(step *testing.T) *broker { return startBroker(step, t, binary, environ, cluster.url()) },
		store:  store,
		random: rand.NewChaCha8([32]byte{}),
		want:   map[string][]digest{},
	}
	for _, step := range []struct {
		name string
		run  func(*testing.T)
	}{
		{"Write", s.write},
		{"Evict", s.evict},
		{"Replay", s.replay},
		{"Compact", s.compact},
		{"Expire", s.expire},
		{"Recover", s.recover},
	} {
		if !t.Run(step.name, step.run) {
			return
		}
	}
}

func (s *scenario) write(t *testing.T) {
	s.broker = s.start(t)
	for topic, records := range map[string]int{kept: 64, compacted: 4 * distinctKeys, expiring: 8} {
		args := []string{"topic", "create", topic, "--partitions", "1"}
		configs := []string{fmt.Sprint("segment.bytes=", segmentBytes), "local.retention.ms=1"}
		if topic == compacted {
			// The lag keeps compaction from beginning before its step.
			configs = append(configs, "cleanup.policy=compact", "min.compaction.lag.ms=86400000")
		}
		for _, config := range configs {
			args = append(args, "--config", config)
		}
		s.broker.command(t, args...)
		s.want[topic] = s.broker.write(t, topic, records, s.random)
	}
	s.broker.command(t, "tier", "flush")
}

func (s *scenario) evict(t *testing.T) {
	for topic := range s.want {
		s.broker.await(t, "the records of "+topic+" have left the disk", func() bool {
			_, localStart := s.broker.starts(t, topic)
			return localStart > s.last(topic)
		})
	}
}

func (s *scenario) replay(t *testing.T) {
	for topic, want := range s.want {
		require.Equal(t, want, s.broker.read(t, topic, s.last(topic)), topic)
	}
}

func (s *scenario) compact(t *testing.T) {
	before := s.broker.liveKeys(t, compacted)
	s.broker.command(t, "topic", "alter", compacted,
		"--config", "min.compaction.lag.ms=0", "--config", "max.compaction.lag.ms=1000")
	s.awaitDeletion(t, before)
	written := s.want[compacted]
	s.want[compacted] = written[len(written)-distinctKeys:]
	s.broker.await(t, "only the last value of each key is left", func() bool {
		return slices.Equal(s.want[compacted], s.broker.read(t, compacted, s.last(compacted)))
	})
}

func (s *scenario) expire(t *testing.T) {
	before := s.broker.liveKeys(t, expiring)
	s.broker.command(t, "topic", "alter", expiring, "--config", "retention.ms=1")
	s.awaitDeletion(t, before)
	s.requireExpired(t)
}

// recover kills the broker, and lets one with empty disks take over.
func (s *scenario) recover(t *testing.T) {
	s.broker.command(t, "tier", "flush")
	s.broker.kill()
	s.broker = s.start(t)
	s.broker.command(t, "tier", "recover", "--execute")
	s.broker.command(t, "tier", "resume")
	s.requireExpired(t)
	delete(s.want, expiring)
	s.want[kept] = append(s.want[kept], s.broker.write(t, kept, 1, s.random)...)
	s.broker.command(t, "tier", "flush")
	s.replay(t)
	s.broker.command(t, "tier", "verify")
}

// last returns the offset of the last record that was written to a topic.
func (s *scenario) last(topic string) int64 {
	records := s.want[topic]
	return records[len(records)-1].offset
}

func (s *scenario) requireExpired(t *testing.T) {
	start, _ := s.broker.starts(t, expiring)
	require.Equal(t, s.last(expiring)+1, start, "the first offset of %s", expiring)
}

func (s *scenario) awaitDeletion(t *testing.T, keys []string) {
	require.NotEmpty(t, keys)
	for _, key := range keys {
		s.broker.await(t, "the broker has deleted "+key, func() bool {
			_, err := s.store.Head(t.Context(), key)
			if errors.Is(err, objstore.ErrNotFound) {
				return true
			}
			require.NoError(t, err)
			return false
		})
	}
}
