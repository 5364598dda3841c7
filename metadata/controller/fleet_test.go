package controller

import (
	"fmt"
	"maps"
	"slices"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"strandline/internal/cluster"
	"strandline/metadata/command"
	"strandline/metadata/config"
	"strandline/metadata/image"
	"strandline/metadata/request"
)

type ids = []cluster.BrokerID

// fleet is a world with brokers. Its partition methods are about partition 0 of topic t.
type fleet struct {
	*world
	machines map[cluster.BrokerID]*request.RegisterBroker
	stored   map[string][]byte // the image's entries, as the deltas have left them
	serial   int
	sizes    request.Sizes // what the brokers answer when a plan asks
	load     *fleetLoad    // nil: the brokers give no figures
}

// newFleet starts brokers 1 to n. More than one form a cluster.
func newFleet(t *testing.T, n cluster.BrokerID) *fleet {
	f := &fleet{
		world:    newWorld(t, nil),
		machines: map[cluster.BrokerID]*request.RegisterBroker{},
		stored:   map[string][]byte{},
	}
	f.quiet, f.applied = true, f.store
	f.newController()
	for id := range n {
		if n > 1 {
			f.join(id + 1)
		} else {
			f.boot(1)
		}
	}
	return f
}

func (f *fleet) store(cmd command.Command, d *image.Delta) {
	require.Equal(f.t, d.To.Level(), cmd.Level)
	put, del := d.Entries()
	for _, key := range del {
		delete(f.stored, string(key))
	}
	for _, e := range put {
		f.stored[string(e.Key)] = e.Value
		require.LessOrEqual(f.t, e.Value[0], byte(cmd.Level), "version of entry %q", e.Key)
	}
}

// newController starts a controller epoch from the stored entries alone.
func (f *fleet) newController() {
	img, err := image.Load(func(yield func(image.Entry, error) bool) {
		for key, value := range f.stored {
			if !yield(image.Entry{Key: []byte(key), Value: value}, nil) {
				return
			}
		}
	})
	require.NoError(f.t, err)
	for topic := range f.img.Topics() {
		for _, p := range topic.Partitions {
			p.SameLeaderEpochs = 0 // it is not stored
		}
	}
	require.Equal(f.t, slices.Collect(f.img.Topics()), slices.Collect(img.Topics()))
	require.Equal(f.t, f.img.Brokers(), img.Brokers())
	require.Equal(f.t, f.img.Nodes(), img.Nodes())
	require.Equal(f.t, f.img.Movement(), img.Movement())
	f.img, f.term = img, f.term+1
	f.controller()
	f.play(f.c.Start(f.img, cluster.ControllerEpoch(f.term), f.now))
}

func (f *fleet) play(out Output) {
	out.Reply = nil
	require.NotContains(f.t, f.take(out), "refused")
}

// ask returns the error of a request, or that of its first item.
func (f *fleet) ask(req request.Request) error {
	out := f.c.Handle(req, f.now)
	f.play(out)
	if out.Reply == nil { // it has waited for leaders to pause
		at := slices.IndexFunc(f.finished, func(done Finished) bool { return done.Ticket == out.Ticket })
		require.GreaterOrEqual(f.t, at, 0, "the request still waits")
		outcomes := f.finished[at].Result
		f.finished = slices.Delete(f.finished, at, at+1)
		return outcomes.Errs[0]
	}
	result, err := out.Reply(f.img)
	switch r := result.(type) {
	case request.Outcomes:
		if len(r.Errs) > 0 {
			return r.Errs[0]
		}
	case request.CreateTopicsResult:
		return r.Topics[0].Err
	}
	return err
}

func (f *fleet) must(req request.Request) {
	f.t.Helper()
	require.NoError(f.t, f.ask(req))
}

func (f *fleet) newDir() cluster.DirectoryID {
	f.serial++
	return dirID(fmt.Sprint(f.serial))
}

func (f *fleet) machine(id cluster.BrokerID) *request.RegisterBroker {
	if f.machines[id] == nil {
		f.machines[id] = &request.RegisterBroker{
			Broker:        id,
			LogDirs:       []cluster.DirectoryID{f.newDir(), f.newDir()},
			PreviousEpoch: cluster.NoBrokerEpoch,
			Listeners:     []request.Listener{{Name: "PLAINTEXT"}},
			Features:      image.SupportedFeatures(),
			Defaults:      f.cfg.Broker.SharedDefaults(),
		}
	}
	return f.machines[id]
}

func (f *fleet) epoch(id cluster.BrokerID) cluster.BrokerEpoch { return f.epochs(ids{id})[0] }

func (f *fleet) join(id cluster.BrokerID) {
	f.must(request.RegisterNode{Node: request.Node{ID: id, Roles: []string{config.RoleBroker}, MaxLevel: command.Level}})
	f.boot(id)
}

// boot starts a new incarnation, which reports the replicas that it has made anew.
func (f *fleet) boot(id cluster.BrokerID) {
	m := f.machine(id)
	m.Incarnation = cluster.IncarnationID(f.newDir())
	f.must(*m)
	if _, ok := f.img.Topic("t"); ok && !slices.Contains(m.LogDirs, f.part().Dir(id)) {
		f.assign(id, m.LogDirs[0])
	}
	f.beat(id)
}

func (f *fleet) beat(brokers ...cluster.BrokerID) {
	for _, id := range brokers {
		f.must(request.Heartbeat{Broker: id, Epoch: f.epoch(id), CaughtUpTo: f.index})
	}
}

func (f *fleet) fence(brokers ...cluster.BrokerID) {
	for _, id := range brokers {
		f.play(f.c.FenceDeadBroker(id, f.epoch(id), f.now))
	}
}

func (f *fleet) wipe(id cluster.BrokerID) {
	f.machine(id).LogDirs = []cluster.DirectoryID{f.newDir(), f.newDir()}
}

func (f *fleet) assign(id cluster.BrokerID, dir cluster.DirectoryID) {
	f.must(request.AssignDirs{
		Broker: id,
		Epoch:  f.epoch(id),
		Dirs:   map[cluster.TopicPartition]cluster.DirectoryID{f.tp(): dir},
	})
}

func creation(name string, partitions int32, replication int16, assignment ...ids) request.CreateTopics {
	return request.CreateTopics{
		Topics: []request.NewTopic{{Name: name, Partitions: partitions, Replication: replication, Assignment: assignment}},
	}
}

func (f *fleet) on(replicas ...cluster.BrokerID) *fleet {
	f.must(creation("t", -1, -1, replicas))
	return f
}

func (f *fleet) topic(name string) *image.Topic {
	t, ok := f.img.Topic(name)
	require.True(f.t, ok)
	return t
}

func (f *fleet) tp() cluster.TopicPartition { return cluster.TopicPartition{Topic: f.topic("t").ID} }

func (f *fleet) part() *image.Partition { return f.topic("t").Partitions[0] }

func (f *fleet) proposal(tp cluster.TopicPartition, isr ids) request.ChangeISR {
	_, p, _ := f.img.Partition(tp)
	return request.ChangeISR{
		Partition:      tp,
		Broker:         p.Leader,
		BrokerEpoch:    f.epoch(p.Leader),
		LeaderEpoch:    p.LeaderEpoch,
		PartitionEpoch: p.PartitionEpoch,
		ISR:            isr,
		Epochs:         f.epochs(isr),
	}
}

func (f *fleet) inSync(isr ...cluster.BrokerID) { f.must(f.proposal(f.tp(), isr)) }

func setting(key, value string) request.AlterConfigs {
	return request.AlterConfigs{
		Resources: []request.AlterConfig{{
			Kind: request.TopicResource,
			Name: "t",
			Ops:  []request.ConfigOp{{Key: key, Value: value}},
		}},
	}
}

// move is a reassignment, or its cancellation without a target.
func move(target ...cluster.BrokerID) request.Reassign {
	return request.Reassign{Partitions: []request.Reassignment{{Topic: "t", Replicas: target, Cancel: len(target) == 0}}}
}

func election(kind request.ElectionKind) request.ElectLeaders {
	return request.ElectLeaders{Kind: kind, Partitions: []request.Election{{Topic: "t"}}}
}

func describe(p *image.Partition) string {
	return fmt.Sprintf("leader=%d; isr=%v; elr=%v; last=%v; min=%d; replicas=%v; adding=%v; removing=%v",
		p.Leader, p.ISR, p.ELR, p.LastKnownELR, p.MinISR, p.Replicas, p.Adding, p.Removing)
}

// has checks some of the fields that describe prints.
func (f *fleet) has(want string) {
	f.t.Helper()
	require.Subset(f.t, strings.Split(describe(f.part()), "; "), strings.Split(want, "; "))
}

// leaders returns how many partitions each leading broker leads, sorted.
func (f *fleet) leaders() []int {
	counts := map[cluster.BrokerID]int{}
	for t := range f.img.Topics() {
		for _, p := range t.Partitions {
			counts[p.Leader]++
		}
	}
	return slices.Sorted(maps.Values(counts))
}
