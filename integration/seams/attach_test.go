package seams

import (
	"fmt"
	"maps"
	"net/http"
	"slices"
	"strings"
	"time"

	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kmsg"

	"strandline/integration/kit/sim"
	"strandline/tiering/recovery"
)

// tieredState is what a cluster has flushed to its store, at one time.
type tieredState struct {
	at     time.Time
	topics kadm.TopicDetails
	// compacted has the topics of which only each key's last value counts.
	compacted map[string]bool
	records   portrait
}

// attachToSubject starts a cluster with the subject's own file, but for the key of the store. Any write to the store
// fails the test.
func (w *world) attachToSubject(name string) *cluster {
	shape := w.subject.shape
	configure := shape.Configure
	shape.Configure = func(host string, settings map[string]string) {
		configure(host, settings)
		sim.Attach(settings, time.Second)
	}
	shape.Store = sim.Untouchable{
		Store:   shape.Store,
		Touched: func(request string) { w.t.Errorf("the %s cluster sent %s", name, request) },
	}
	shape.Neighbor, shape.HostPrefix = w.subject.sim, name+"-"
	shape.Nodes, shape.Ahead = pick(w, int32(1), 1, 2), w.ahead
	w.note("a %s cluster of %d", name, shape.Nodes)
	c := start(w.t, "the "+name+" cluster", shape)
	c.schemas = w.subject.schemas
	return c
}

// attach is `tier attach --execute`.
func (c *cluster) attach(req recovery.Request) *recovery.Plan {
	req.Execute = true
	return c.execute(recovery.AttachPath, req)
}

// tieredState returns all but the records, which may still expire.
func (w *world) tieredState() *tieredState {
	s := &tieredState{topics: w.subject.allTopics(), compacted: map[string]bool{}}
	for name := range s.topics {
		configs := w.subject.configs(name)
		s.compacted[name] = configs.compacts()
		if !configs.tiered() {
			delete(s.topics, name)
		}
	}
	return s
}

// readFrom portrays the state's topics as a cluster serves them. It leaves out partitions that were never written.
func (s *tieredState) readFrom(c *cluster) (portrait, error) {
	p, served := portrait{}, c.allTopics()
	for name := range s.topics {
		p[fact{name, "id"}] = served[name].ID.String()
		for n := range served[name].Partitions {
			start, end := c.offsetAt(name, n, earliest), c.offsetAt(name, n, latest)
			if end > 0 {
				p[offsetsFact(name, n)] = fmt.Sprint(start, " to ", end)
			}
			records, err := c.read(name, n, start, end)
			if err != nil {
				return nil, err
			}
			for _, r := range records {
				at := fact{name, fmt.Sprintf("partition %d, offset %3d", n, r.Offset)}
				if s.compacted[name] {
					at.what = fmt.Sprintf("partition %d, %s", n, r.Key)
				}
				p[at] = fmt.Sprintf("%q=%q at offset %d of %d", r.Key, r.Value, r.Offset, r.Timestamp.UnixMilli())
				if s.compacted[name] && (r.Key == nil || r.Value == nil) {
					delete(p, at)
				}
			}
		}
	}
	return p, nil
}

func offsetsFact(topic string, partition int32) fact {
	return fact{topic, fmt.Sprint("offsets of partition ", partition)}
}

// hasUnwritten reports whether the state has a partition that was never written.
func (s *tieredState) hasUnwritten() bool {
	for name, t := range s.topics {
		for n := range t.Partitions {
			if s.records[offsetsFact(name, n)] == "" {
				return true
			}
		}
	}
	return false
}

// differences returns errNotYet, with the facts that differ, unless two portraits are equal.
func differences(got, want portrait) error {
	all := maps.Clone(got)
	maps.Copy(all, want)
	var lines []string
	for f := range all {
		if got[f] != want[f] {
			lines = append(lines, fmt.Sprintf("%s: %s: %q; the source has %q", f.topic, f.what, got[f], want[f]))
		}
	}
	if len(lines) == 0 {
		return nil
	}
	slices.Sort(lines)
	return fmt.Errorf("%w:\n%s", errNotYet, strings.Join(lines, "\n"))
}

// awaitSubject waits until an attached cluster has the subject's partitions, records and schemas. It completes the
// state.
func (w *world) awaitSubject(c *cluster, s *tieredState) {
	c.await("comparing with "+w.subject.name, func() (err error) {
		if s.records, err = s.readFrom(w.subject); err != nil {
			return err
		}
		s.at = w.now()
		got, err := s.readFrom(c)
		if err != nil {
			return err
		}
		want, served := maps.Clone(s.records), c.allTopics()
		for name, t := range s.topics {
			got[partitionsFact(name)] = fmt.Sprint(len(served[name].Partitions))
			want[partitionsFact(name)] = fmt.Sprint(len(t.Partitions))
		}
		if w.has(schemasFeature) {
			require.NoError(w.t, portraySchemas(w, c, got))
			require.NoError(w.t, portraySchemas(w, w.subject, want))
		}
		return differences(got, want)
	})
}

// checkCopiedOnce compares what only the attachment of a topic copies: its groups' offsets, its queues, and the configs
// that readers see.
func (w *world) checkCopiedOnce(c *cluster, plan *recovery.Plan, s *tieredState) {
	portray := func(of *cluster) portrait {
		p := portrait{}
		require.NoError(w.t, portrayOffsets(w, of, p))
		require.NoError(w.t, portrayQueues(w, of, p))
		for name := range s.topics {
			configs := of.configs(name)
			for _, key := range []string{
				"compression.type", "message.timestamp.type", "max.message.bytes", "delete.retention.ms",
			} {
				p[fact{name, key}] = configs.all[key]
			}
		}
		maps.DeleteFunc(p, func(f fact, _ string) bool {
			return !slices.ContainsFunc(plan.Topics, func(t recovery.PlanTopic) bool { return t.Name == f.topic })
		})
		return p
	}
	require.NoError(w.t, differences(portray(c), portray(w.subject)), c.name)
}

// checkNeverCopied requires that an attached cluster has none of the source's users, ACLs and quotas.
func (w *world) checkNeverCopied(c *cluster) {
	p := portrait{}
	require.NoError(w.t, portrayQuotas(w, c, p))
	if w.has(aclsFeature) {
		require.NoError(w.t, portrayACLs(w, c, p))
	}
	require.Empty(w.t, p, c.name)
	require.Empty(w.t, c.users(), c.name)
}

// followSubject attaches the flushed subject's new topics to one cluster, which follows through all losses and
// undeletes.
func followSubject(w *world) {
	if w.partial {
		return // the store also has what the subject has not recovered yet
	}
	if w.follower == nil {
		w.follower = w.attachToSubject("following")
	}
	c, s := w.follower, w.tieredState()
	c.sim.SetClocks(w.ahead)
	for name, t := range c.allTopics() {
		if s.topics[name].ID != t.ID && name != w.deleted {
			w.note("%s is deleted at the source, so the following cluster deletes it too", name)
			c.delete(name)
		}
	}
	plan := c.attach(recovery.Request{})
	w.note("attach: %+v", *plan)
	w.awaitSubject(c, s)
	w.checkCopiedOnce(c, plan, s)
	w.checkNeverCopied(c)
	served := slices.DeleteFunc(c.allTopics().Names(), func(name string) bool { return name == w.deleted })
	require.ElementsMatch(w.t, s.topics.Names(), served, "only tiered topics are attached")
	if len(served) > 0 {
		c.requireReadOnly(pick(w, served...))
		w.awaitSubject(c, s)
	}
	w.flushedStates = append(w.flushedStates, s)
	time.Sleep(time.Millisecond) // of synctest's clock, so that what follows is later than the state
}

// viewThePast attaches as of an earlier flush. Since then, the subject was lost, and has deleted, expired and compacted
// records.
func viewThePast(w *world) {
	if !w.has(undeleteFeature) || len(w.flushedStates) == 0 {
		return // there is no recovery window
	}
	s := pick(w, w.flushedStates...)
	if len(s.topics) == 0 {
		return
	}
	c := w.attachToSubject("frozen")
	// If a partition's first records were deleted before their upload, the store cannot prove that it was empty earlier.
	plan := c.attach(recovery.Request{AsOfMs: s.at.UnixMilli(), Names: s.topics.Names(), AcceptLoss: s.hasUnwritten()})
	w.note("attach as of %v: %+v", s.at, *plan)
	c.await("comparing with the past", func() error {
		got, err := s.readFrom(c)
		if err != nil {
			return err
		}
		return differences(got, s.records)
	})
	c.requireReadOnly(pick(w, s.topics.Names()...))
}

// branchOff attaches a writable cluster to the flushed subject. Its records must follow the inherited ones, and outlast
// a restart.
func branchOff(w *world) {
	s := w.tieredState()
	if len(s.topics) == 0 {
		return
	}
	c := w.attachToSubject("branch")
	plan := c.attach(recovery.Request{Writable: true})
	w.note("attach a branch: %+v", *plan)
	w.awaitSubject(c, s)
	w.checkCopiedOnce(c, plan, s)
	w.checkNeverCopied(c)

	topic := pick(w, s.topics.Names()...)
	inherited := c.offsetAt(topic, 0, latest)
	record := func(value string) []kmsg.Record { return []kmsg.Record{{Key: []byte(value), Value: []byte(value)}} }
	c.produce(c.newProducer(nil), topic, 0, w.now(), record("plain"))
	for _, outcome := range []string{"aborted", "committed"} {
		p := c.newProducer(new("billing"))
		c.produce(p, topic, 0, w.now(), record(outcome))
		c.endTransaction(p, outcome == "committed")
	}
	if w.has(schemasFeature) {
		var registered struct{ ID int }
		require.Equal(w.t, http.StatusOK,
			c.ask(http.MethodPost, "/subjects/branch-value/versions", `{"schema":"\"string\""}`, &registered))
		require.NotContains(w.t, c.schemas, registered.ID, "the branch has reused a schema's id")
	}
	c.restart()
	c.await("reading the branch's own records", func() error {
		const written = 5 // with the markers
		records, err := c.read(topic, 0, inherited, inherited+written)
		if err != nil {
			return err
		}
		var got []string
		for _, r := range records {
			got = append(got, fmt.Sprint(r.Offset-inherited, " ", string(r.Value)))
		}
		require.Equal(w.t, []string{"0 plain", "3 committed"}, got, topic)
		return nil
	})
}
