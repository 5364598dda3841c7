package streams

import (
	"fmt"
	"iter"
	"maps"
	"math/rand/v2"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"strandline/broker/group"
	"strandline/broker/group/roster"
	"strandline/internal/cluster"
)

// world is a group with its log, its cluster's topics and its clients.
type world struct {
	t       *testing.T
	g       *Group
	now     time.Time
	config  Config
	topics  counts
	version int64
	log     map[string][]byte
}

func newWorld(t *testing.T) *world {
	return &world{
		t:      t,
		g:      New("g"),
		now:    time.UnixMilli(1_700_000_000_000),
		log:    map[string][]byte{},
		config: Config{MaxSize: 100, SessionTimeout: 45 * time.Second, Standbys: 1},
		topics: counts{"orders": 2, "users": 4, "by-user": 4, "store": 4},
	}
}

func (w *world) Topic(name string) (roster.Topic, bool) {
	return roster.Topic{Name: name, Partitions: w.topics[name]}, w.topics[name] > 0
}
func (w *world) TopicByID(cluster.TopicID) (roster.Topic, bool) { return roster.Topic{}, false }
func (w *world) Names() iter.Seq[string]                        { return maps.Keys(w.topics) }
func (w *world) Version() int64                                 { return w.version }
func (w *world) CreatedVersion() int64                          { return w.version }

func (w *world) resize(topic string, partitions int32) {
	w.topics[topic] = partitions
	w.version++
}

func (w *world) write(records []group.Record) {
	for _, r := range records {
		w.log[string(r.Key)] = r.Value
		if r.Value == nil {
			delete(w.log, string(r.Key))
		}
	}
}

func (w *world) send(req Request) (Response, error) {
	if err := req.Check(); err != nil {
		return Response{}, err
	}
	resp, fx, err := w.g.Heartbeat(w.now, Env{w.config, w}, req)
	require.True(w.t, err == nil || fx.Records == nil, "a refusal changes nothing")
	w.write(fx.Records)
	return resp, err
}

func (w *world) wait(d time.Duration) {
	w.now = w.now.Add(d)
	w.write(w.g.Tick(w.now, Env{w.config, w}).Records)
}

// reload makes the group again from its records, in any order, and requires the same group.
func (w *world) reload() {
	var records []group.Record
	for key, value := range w.log {
		records = append(records, group.Record{Key: []byte(key), Value: value})
	}
	g, err := Load(w.now, w.config, "g", records)
	require.NoError(w.t, err)
	require.Equal(w.t, w.g.Describe(w), g.Describe(w))
	for id, m := range w.g.Members {
		require.Equal(w.t, w.g.names.withStreamsSchema(m.CurrentAssignment).Encode()[:11],
			g.names.withStreamsSchema(g.Members[id].CurrentAssignment).Encode()[:11])
		require.Equal(w.t, w.g.names.partitionsToTasks(m.Revoking.Assignment()),
			g.names.partitionsToTasks(g.Members[id].Revoking.Assignment()))
	}
	w.g = g
}

// client is a stream thread. It runs the tasks of its last response at its next heartbeat.
type client struct {
	w           *world
	id, process string
	instance    *string
	last        Response
	told, runs  Assignment
}

func (c *client) request() Request {
	req := Request{
		MemberID:         c.id,
		InstanceID:       c.instance,
		MemberEpoch:      c.last.MemberEpoch,
		EndpointEpoch:    c.last.EndpointEpoch,
		RebalanceTimeout: -1,
		Owned:            &c.runs,
	}
	if req.MemberEpoch == group.JoinEpoch {
		req.Topology, req.ProcessID, req.RebalanceTimeout, req.Endpoint = new(joined()), &c.process, time.Minute,
			&Endpoint{c.process, 80}
	}
	return req
}

func (c *client) beat(change ...func(*Request)) Response {
	c.w.t.Helper()
	c.runs = c.told
	req := c.request()
	for _, f := range change {
		f(&req)
	}
	var err error
	c.last, err = c.w.send(req)
	require.NoError(c.w.t, err)
	if c.last.Assignment != nil {
		c.told = *c.last.Assignment
	}
	return c.last
}

func (w *world) join(id, process string) *client {
	c := &client{w: w, id: id, process: process}
	c.beat()
	return c
}

func leaves(req *Request) { req.MemberEpoch = group.LeaveEpoch }

func settle(clients ...*client) {
	for range 4 {
		for _, c := range clients {
			c.beat()
		}
	}
}

func codes(r Response) (list []StatusCode) {
	for _, s := range r.Statuses {
		list = append(list, s.Code)
	}
	return list
}

func TestAGroupWaitsForItsTopicsAndTheInitialDelay(t *testing.T) {
	w := newWorld(t)
	w.config.InitialDelay, w.topics = time.Second, counts{"orders": 2}
	c := w.join("a", "p")
	require.Equal(t, []StatusCode{AssignmentDelayed, MissingSourceTopics}, codes(c.last))
	require.Equal(t, &Assignment{}, c.last.Assignment)
	w.wait(time.Second)
	w.resize("users", 4)
	require.Equal(t, []StatusCode{MissingInternalTopics}, codes(c.beat()))
	require.Equal(t, group.NotReady, w.g.State())
	require.False(t, w.g.OffsetsMayExpire())
	w.reload()
	for _, topic := range c.last.Missing {
		w.resize(topic.Name, topic.Partitions)
	}
	require.Empty(t, c.beat().Statuses)
	require.Len(t, c.told.Active, 6)
	w.reload()
	require.Equal(t, group.Stable, w.g.State())
	require.True(t, w.g.OffsetsMayExpire())
	epoch := c.last.MemberEpoch
	require.Equal(t, epoch, c.beat().MemberEpoch, "a reload begins no epoch")
	require.Nil(t, c.last.Assignment)

	w.resize("users", 5)
	require.Equal(t, []StatusCode{IncorrectlyPartitionedTopics}, codes(c.beat()))
	require.Empty(t, c.told.Active)
}

func TestATaskChangesItsRoleInOneResponse(t *testing.T) {
	w := newWorld(t)
	w.config.Standbys = 0
	a := w.join("a", "pa")
	a.beat()
	w.config.Standbys = 1
	b := w.join("b", "pb")
	require.Empty(t, b.told.Active)
	a.beat()
	require.Equal(t, Assignment{[]Task{{"0", 0}, {"1", 0}, {"1", 1}}, []Task{{"1", 2}, {"1", 3}}}, a.told)
	settle(a, b)
	a.beat(leaves)
	b.beat()
	require.Len(t, b.told.Active, 6)
	require.Empty(t, b.told.Standby)
}

func TestAMemberThatMissedAResponseIsToldAgain(t *testing.T) {
	w := newWorld(t)
	a := w.join("a", "pa")
	a.beat()
	w.join("b", "pb")
	lost, err := w.send(a.request())
	require.NoError(t, err)
	require.Equal(t, lost.Assignment, a.beat().Assignment)
}

func TestEndpointsAreSentWhenTheyChange(t *testing.T) {
	w := newWorld(t)
	a, b := w.join("a", "pa"), w.join("b", "pb")
	settle(a, b)
	w.reload()
	require.Nil(t, a.beat().Endpoints)
	all := a.beat(func(r *Request) { r.EndpointEpoch = -1 }).Endpoints
	require.Equal(t, EndpointPartitions{
		Endpoint{"pb", 80},
		[]Partitions{{"orders", []int32{1}}, {"users", []int32{2, 3}}, {"by-user", []int32{2, 3}}},
		[]Partitions{{"users", []int32{0, 1}}, {"by-user", []int32{0, 1}}},
	}, all[1])
	b.beat(leaves)
	require.Len(t, a.beat().Endpoints, 1)
}

func TestAShutdownReachesAllMembersAndEndsWithTheLast(t *testing.T) {
	w := newWorld(t)
	a, b := w.join("a", "pa"), w.join("b", "pb")
	a.beat(leaves, func(r *Request) { r.Shutdown = true })
	require.Equal(t, []StatusCode{ShutdownApplication}, codes(b.beat()))
	b.beat(leaves)
	require.Empty(t, w.join("c", "pa").last.Statuses)
}

func TestAStaticMemberReturnsToItsTasks(t *testing.T) {
	w := newWorld(t)
	a, b := &client{w: w, id: "a", process: "pa", instance: new("i")}, w.join("b", "pb")
	settle(a, b)
	back := &client{w: w, id: "back", process: "pa", instance: new("i")}
	_, err := w.send(back.request())
	require.ErrorIs(t, err, group.ErrUnreleasedInstance)
	epoch := a.last.MemberEpoch
	repeated, err := w.send((&client{w: w, id: "a", process: "pa", instance: new("i")}).request())
	require.NoError(t, err, "a member may repeat its own join")
	require.Equal(t, epoch, repeated.MemberEpoch)
	a.beat(func(r *Request) { r.MemberEpoch = group.LeaveStaticEpoch })
	w.reload()
	require.Equal(t, epoch, back.beat().MemberEpoch)
	require.Equal(t, a.runs, back.told)
	require.Equal(t, []string{"b", "back"}, w.g.MemberIDs())
}

func TestMembersThatAreSilentOrKeepTasksAreTakenOut(t *testing.T) {
	w := newWorld(t)
	a := w.join("a", "pa")
	a.beat()
	b, kept := w.join("b", "pb"), a.runs
	for range 2 {
		b.beat()
		a.beat(func(r *Request) { r.Owned = &kept })
		w.wait(30 * time.Second)
	}
	require.Equal(t, []string{"b"}, w.g.MemberIDs())
	require.True(t, w.g.Subscribed("by-user"))
	w.wait(15 * time.Second)
	require.False(t, w.g.Subscribed("by-user"))
	fx, err := w.g.Delete()
	require.NoError(t, err)
	w.write(fx.Records)
	require.Empty(t, w.log)
}

func TestAnOlderEpochCommitsOnlyForTasksHeldSince(t *testing.T) {
	w := newWorld(t)
	a := w.join("a", "pa")
	old := a.last.MemberEpoch
	b := w.join("b", "pb")
	settle(a, b)
	commit := func(topic string, partition int32) error {
		return w.g.CheckCommit(group.CommitRequest{
			MemberID:      "a",
			Generation:    old,
			Transactional: true,
			Partitions:    []group.CommitPartition{{Topic: topic, Partition: partition}},
		})
	}
	w.reload()
	require.NoError(t, commit("by-user", 0))
	require.ErrorIs(t, commit("by-user", 3), group.ErrStaleMemberEpoch, "a standby")
	require.ErrorIs(t, commit("store", 0), group.ErrStaleMemberEpoch, "no input")
	b.beat(leaves)
	a.beat()
	w.reload()
	require.ErrorIs(t, commit("by-user", 3), group.ErrStaleMemberEpoch, "another member has had it meanwhile")
}

func TestRefusals(t *testing.T) {
	w := newWorld(t)
	w.join("a", "pa")
	for want, change := range map[string]func(*Request){
		"cannot change": func(r *Request) { r.Topology.Subtopologies[1].Changelogs = nil },
		"at most 32767": func(r *Request) { r.Tags = []KeyValue{{"k", strings.Repeat("v", memberMetadataBytesMax)}} },
		"none of the numbe": func(r *Request) {
			r.MemberID, r.MemberEpoch, r.Topology, r.Owned.Standby = "a", 2, nil, []Task{{"9", 0}}
		},
	} {
		req := (&client{id: "b"}).request()
		change(&req)
		_, err := w.send(req)
		require.ErrorIs(t, err, group.ErrInvalidRequest)
		require.ErrorContains(t, err, want)
	}
}

func TestDamagedRecordsAreRefused(t *testing.T) {
	w := newWorld(t)
	settle(w.join("a", "pa"), w.join("b", "pb"))
	for key, value := range w.log {
		k, err := group.ParseRecordKey([]byte(key))
		require.NoError(t, err)
		for n := range len(value) - 1 {
			_, err := new(subtopologyIDs).decodeRecordValue(k.Type, value[:n])
			require.ErrorIs(t, err, group.ErrMalformedRecord, "%d bytes of type %d", n, k.Type)
		}
	}
}

// Clients come, go, fall silent and miss responses, while topics, settings and coordinators change.
func TestNoTaskRunsTwiceAndEveryGroupSettles(t *testing.T) {
	for seed := range uint64(150) {
		r, w := rand.New(rand.NewPCG(seed, 3)), newWorld(t)
		clients := []*client{w.join("first", "p0")}
		for step := range 120 {
			i := r.IntN(len(clients))
			switch c, what := clients[i], r.IntN(20); {
			case what < 2 && len(clients) < 7:
				clients = append(clients, w.join(fmt.Sprint("m", step), fmt.Sprint("p", r.IntN(3))))
			case what == 2 && len(clients) > 1:
				c.beat(leaves)
				clients = slices.Delete(clients, i, i+1)
			case what == 3:
				w.config.Standbys = r.IntN(3)
			case what == 4:
				w.resize("orders", w.topics["orders"]+1)
			case what == 5:
				w.resize("store", 4*r.Int32N(2))
			case what == 6:
				w.reload()
			case what == 7:
				c.runs = c.told
				_, _ = w.send(c.request())
				if _, err := w.send(c.request()); err != nil {
					require.ErrorIs(t, err, group.ErrFencedMemberEpoch)
					*c = client{w: w, id: c.id, process: c.process}
				}
				if resp, err := w.send(c.request()); err != nil {
					*c = client{w: w, id: c.id, process: c.process}
					c.beat()
				} else {
					c.last = resp
					if resp.Assignment != nil {
						c.told = *resp.Assignment
					}
				}
			default:
				c.beat()
			}
			requireExclusive(t, seed, clients)
		}
		w.resize("store", 4)
		settle(clients...)
		require.Equal(t, group.Stable, w.g.State(), seed)
		for _, m := range w.g.Describe(w).Members {
			c := clients[slices.IndexFunc(clients, func(c *client) bool { return c.id == m.MemberID })]
			require.Equal(t, m.Target, c.told, seed)
		}
	}
}

// requireExclusive checks S1 and roster R1 on what clients run, or have been told to run.
func requireExclusive(t *testing.T, seed uint64, clients []*client) {
	holder := map[string]string{}
	for _, c := range clients {
		claim := func(where string, tasks ...[]Task) {
			for _, task := range slices.Concat(tasks...) {
				key := fmt.Sprint(where, task)
				if by, taken := holder[key]; taken && by != c.id {
					t.Fatalf("seed %d: %s and %s have %s", seed, by, c.id, key)
				}
				holder[key] = c.id
			}
		}
		claim("active", c.runs.Active, c.told.Active)
		claim(c.process, c.runs.Active, c.told.Active, c.runs.Standby, c.told.Standby)
		require.False(t, slices.ContainsFunc(c.told.Active, func(task Task) bool {
			return slices.Contains(c.told.Standby, task)
		}), seed)
	}
}
