package cluster

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"sync/atomic"
	"syscall"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"

	"strandline/integration/kit"
)

// hurriedWarnings say that a planned change did not wait for the followers. A busy machine can cause that.
var hurriedWarnings = []string{
	"leaders had to move before their followers had caught up",
	"stopping without handing partitions over",
}

// maintained is a cluster whose leaders move in planned ways.
type maintained struct {
	*kit.Cluster
	t        *testing.T
	pastLogs string // of the processes that have been replaced
	steps    int
}

func (m *maintained) stop(id int32) {
	m.Node(id).Signal(syscall.SIGTERM)
	require.Zero(m.t, m.Node(id).Wait(kit.ClusterTimeout))
}

func (m *maintained) startAgain(id int32) {
	m.pastLogs += m.Node(id).Log()
	m.Start(id)
}

// hurriedMoves counts the hurriedWarnings so far.
func (m *maintained) hurriedMoves() (count int) {
	logs := m.pastLogs
	for _, s := range m.Nodes {
		logs += s.Log()
	}
	for _, warning := range hurriedWarnings {
		count += strings.Count(logs, warning)
	}
	return count
}

// underWrites runs a step while the producers write. Each of their records must then be in the log once. If a broker has
// warned of a hurried move during this step, each is held only to what its settings promise after a failure.
func (m *maintained) underWrites(name string, producers []producerKind, step func()) {
	m.t.Log(name)
	m.steps++
	hurriedBefore := m.hurriedMoves()
	var writers []*steadyWriter
	for i, kind := range producers {
		writers = append(writers, startSteadyWriter(m.t, m.Cluster, kind, fmt.Sprintf("%d.%d", m.steps, i)))
	}
	step()
	for _, w := range writers {
		w.awaitProgress()
	}
	for _, w := range writers {
		w.stop()
	}
	exact := m.hurriedMoves() == hurriedBefore
	if !exact {
		m.t.Logf("%s: a broker has warned that it could not wait, so this step need not be exact", name)
	}
	copies := map[string]map[string]int{}
	for _, w := range writers {
		if copies[w.topic] == nil {
			copies[w.topic] = countEach(readToEnd(m.t, m.Cluster, w.topic, fmt.Sprint("end-", m.steps)))
		}
		lost, doubled := w.compareWith(copies[w.topic])
		if exact || !w.leaderAck {
			assert.Empty(m.t, lost, "%s lost records of %+v", name, w.producerKind)
		}
		if exact || w.idempotent {
			assert.Empty(m.t, doubled, "%s doubled records of %+v", name, w.producerKind)
		}
	}
}

// readToEnd appends a record with the value last, and returns the committed values before it.
func readToEnd(t *testing.T, c *kit.Cluster, topic, last string) (values []string) {
	c.Write(topic, 0, last)
	client := c.Client(kgo.ConsumeTopics(topic), kgo.FetchIsolationLevel(kgo.ReadCommitted()))
	defer client.Close()
	ctx, cancel := context.WithTimeout(t.Context(), kit.ClusterTimeout)
	defer cancel()
	for !slices.Contains(values, last) {
		client.PollFetches(ctx).EachRecord(func(r *kgo.Record) { values = append(values, string(r.Value)) })
		require.NoError(t, ctx.Err(), "reading %s", topic)
	}
	return values[:slices.Index(values, last)]
}

func countEach(values []string) map[string]int {
	counts := map[string]int{}
	for _, v := range values {
		counts[v]++
	}
	return counts
}

// producerKind is the settings of a producer. With a zone, it writes to a bucket topic through that zone's replica.
type producerKind struct {
	topic, zone           string
	leaderAck, idempotent bool
}

// steadyWriter sends numbered records, a few milliseconds apart. None may fail.
type steadyWriter struct {
	producerKind
	t       *testing.T
	name    string
	client  *kgo.Client
	sender  *kit.Workers
	stopped atomic.Bool
	sent    int // belongs to the sender until it has ended
	acked   atomic.Int64
}

// startSteadyWriter returns once records have been acknowledged.
func startSteadyWriter(t *testing.T, c *kit.Cluster, kind producerKind, name string) *steadyWriter {
	opts := []kgo.Opt{
		kgo.DefaultProduceTopic(kind.topic), kgo.ProducerLinger(0), kgo.ProduceRequestTimeout(kit.ClusterTimeout),
	}
	if !kind.idempotent {
		opts = append(opts, kgo.DisableIdempotentWrite())
	}
	if kind.leaderAck {
		opts = append(opts, kgo.RequiredAcks(kgo.LeaderAck()))
	}
	if kind.zone != "" {
		opts = append(opts, kgo.ClientID("zone="+kind.zone))
	}
	w := &steadyWriter{producerKind: kind, t: t, name: name, sender: kit.NewWorkers(t), client: c.Client(opts...)}
	w.sender.Go(func() {
		for ; !w.stopped.Load() && t.Context().Err() == nil; w.sent++ {
			w.client.Produce(t.Context(), kgo.StringRecord(fmt.Sprintf("%s-%d", name, w.sent)), w.onOutcome)
			kit.Pause(3 * time.Millisecond)
		}
	})
	w.awaitProgress()
	return w
}

func (w *steadyWriter) onOutcome(_ *kgo.Record, err error) {
	if err == nil {
		w.acked.Add(1)
	} else if w.t.Context().Err() == nil {
		w.t.Errorf("a write of %+v failed: %v", w.producerKind, err)
	}
}

func (w *steadyWriter) awaitProgress() {
	before := w.acked.Load()
	kit.Eventually(w.t, kit.ClusterTimeout, "a write to "+w.topic+" is acknowledged", func() bool {
		return w.acked.Load() > before
	})
}

func (w *steadyWriter) stop() {
	w.stopped.Store(true)
	w.sender.Wait()
	kit.Eventually(w.t, kit.ClusterTimeout, "all writes to "+w.topic+" are acknowledged", func() bool {
		return w.acked.Load() == int64(w.sent)
	})
	w.client.Close()
}

// compareWith takes how often a log has each value.
func (w *steadyWriter) compareWith(copies map[string]int) (lost, doubled []string) {
	for _, value := range kit.Numbered(w.name, w.sent) {
		if copies[value] == 0 {
			lost = append(lost, value)
		} else if copies[value] > 1 {
			doubled = append(doubled, value)
		}
	}
	return lost, doubled
}

// isElected reports whether a preferred election has left the first replica as the leader.
func isElected(err error) bool { return err == nil || errors.Is(err, kerr.ElectionNotNeeded) }
