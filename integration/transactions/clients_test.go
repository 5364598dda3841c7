package transactions

import (
	"context"
	"errors"
	"os"
	"slices"
	"strconv"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"

	"strandline/integration/kit"
)

const (
	driverPartitions = 3
	// driverPace keeps the clients from starving the brokers, and driverInput outlasts them.
	driverPace  = 30 * time.Millisecond
	driverInput = 20000
)

// driver runs a client library. Its name is its topic, group and transactional id.
type driver interface {
	// init replaces the producer, which ends the transaction of the one before.
	init() error
	// write begins a transaction, with the value for each partition and the offset for input-0.
	write(value int, offset int64) error
	// begin begins an empty transaction.
	begin() error
	// send hands the client a batch, and does not wait for the outcome.
	send(partition int32, values []string) error
	// flush waits for the outcomes of the transaction's sends, and returns an error if one has failed.
	flush() error
	end(commit bool) error
	// read returns what read_committed shows until the consumer's position is end.
	read(partition int32, end int64) ([]string, error)
}

// driverProcess sends a command a line. The answer is "ok" with any values, or an error.
type driverProcess struct{ *kit.Talk }

func (d driverProcess) call(format string, args ...any) ([]string, error) {
	d.Say(format, args...)
	answer := d.Hear(2 * kit.ClusterTimeout)
	if values, ok := strings.CutPrefix(answer, "ok"); ok {
		return strings.Fields(values), nil
	}
	return nil, errors.New(answer)
}

func (d driverProcess) do(format string, args ...any) error {
	_, err := d.call(format, args...)
	return err
}

func (d driverProcess) init() error { return d.do("init") }

func (d driverProcess) write(value int, offset int64) error {
	return d.do("write %d %d", value, offset)
}

func (d driverProcess) begin() error { return d.do("begin") }

func (d driverProcess) send(partition int32, values []string) error {
	return d.do("send %d %s", partition, strings.Join(values, " "))
}

func (d driverProcess) flush() error { return d.do("flush") }

func (d driverProcess) end(commit bool) error {
	if commit {
		return d.do("commit")
	}
	return d.do("abort")
}

func (d driverProcess) read(partition int32, end int64) ([]string, error) {
	return d.call("read %d %d", partition, end)
}

func newJavaDriver(b bed, name string) driver {
	return driverProcess{kit.JavaClient(b.t, "testdata/Driver.java", strings.Join(b.addrs, ","), name)}
}

func pythonDriver(library string) func(b bed, name string) driver {
	return func(b bed, name string) driver {
		return driverProcess{kit.PythonProgram(b.t, "testdata/driver.py", strings.Join(b.addrs, ","), library, name)}
	}
}

func newNodeDriver(b bed, name string) driver {
	return driverProcess{kit.NodeProgram(b.t, "testdata/driver.js", strings.Join(b.addrs, ","), name)}
}

type library struct {
	name  string
	start func(b bed, name string) driver
	// seamless libraries hide a failover from the application. The others may report an
	// error, and then get a new producer.
	seamless bool
}

// libraries returns the one that TEST_CLIENT names, or all in the long form, or else those named in short.
func libraries(short ...string) []library {
	all := []library{
		{"java", newJavaDriver, true},
		{"franz-go", newFranzDriver, false},
		{"confluent-kafka", pythonDriver("confluent-kafka"), true},
		{"sarama", newSaramaDriver, false},
		{"kafkajs", newNodeDriver, false},
		{"aiokafka", pythonDriver("aiokafka"), false},
		{"kafka-python", pythonDriver("kafka-python"), false},
	}
	if i := slices.IndexFunc(all, func(l library) bool { return l.name == os.Getenv("TEST_CLIENT") }); i >= 0 {
		return all[i : i+1]
	}
	if kit.AllCases() {
		return all
	}
	return slices.DeleteFunc(all, func(l library) bool { return !slices.Contains(short, l.name) })
}

// driverRun commits two of three transactions. Each commit raises the group's offset by one.
type driverRun struct {
	bed
	library
	driver             driver
	value              int
	committed, aborted []string
	cycles             atomic.Int64
}

func (b bed) fillInput() {
	client := b.client(kgo.DefaultProduceTopic("input"), kgo.ProducerBatchMaxBytes(2000))
	defer client.Close()
	records := make([]*kgo.Record, driverInput)
	for i := range records {
		records[i] = kgo.StringRecord("")
	}
	require.NoError(b.t, client.ProduceSync(b.t.Context(), records...).FirstErr())
}

func (b bed) drive(l library) *driverRun {
	r := &driverRun{bed: b, library: l, driver: l.start(b, l.name)}
	require.NoError(b.t, r.driver.init(), l.name)
	return r
}

// cycle ends with an abort, so a reader has to pass aborted records to reach the end.
func (r *driverRun) cycle() (ok bool) {
	// Each call runs another transaction.
	if ok = r.transact(true) && r.transact(true) && r.transact(false); ok {
		r.cycles.Add(1)
	}
	return ok
}

func (r *driverRun) transact(commit bool) (ok bool) {
	r.value++
	offset := int64(len(r.committed)) + 1
	err := r.driver.write(r.value, offset)
	written := err == nil
	if written {
		kit.Pause(driverPace)
		err = r.driver.end(commit)
	}
	if err != nil {
		require.False(r.t, r.seamless, "%s, transaction %d: %v", r.name, r.value, err)
		r.t.Logf("%s gets a new producer after transaction %d: %v", r.name, r.value, err)
		kit.Eventually(r.t, kit.ClusterTimeout, r.name+" starts again", func() bool {
			return r.t.Context().Err() != nil || r.driver.init() == nil
		})
		// The offset tells the outcome, and check holds the records to it.
		commit = commit && written && r.consumed(r.name, 1) == offset
	}
	if commit {
		r.committed = append(r.committed, strconv.Itoa(r.value))
	} else if err == nil {
		r.aborted = append(r.aborted, strconv.Itoa(r.value))
	}
	return err == nil
}

func (r *driverRun) check() {
	for partition := range int32(driverPartitions) {
		values, err := r.driver.read(partition, r.settledEnd(r.name, partition))
		require.NoError(r.t, err, r.name)
		require.Equal(r.t, r.committed, values, "%s-%d", r.name, partition)
		require.Subset(r.t, r.values(r.name, partition, kgo.ReadUncommitted()), r.aborted, "%s-%d", r.name, partition)
	}
	require.EqualValues(r.t, len(r.committed), r.consumed(r.name, 1), "the offset of %s", r.name)
	r.t.Logf("%s: %d commits and %d aborts, lastly with version %d",
		r.name, len(r.committed), len(r.aborted), r.versionInUse(r.name))
}

// TestClientsOnALoneBroker: each library is the first client of a broker with defaults,
// and meets no error. A new producer aborts what the one before left open.
func TestClientsOnALoneBroker(t *testing.T) {
	t.Parallel()
	for _, l := range libraries("java", "franz-go") {
		t.Run(l.name, func(t *testing.T) {
			t.Parallel()
			b := bed{t, []string{kit.Start(t, nil).Addr}}
			admin := kadm.NewClient(b.client())
			defer admin.Close()
			for topic, partitions := range map[string]int32{"input": 1, l.name: driverPartitions} {
				_, err := admin.CreateTopic(t.Context(), partitions, -1, nil, topic)
				require.NoError(t, err)
			}
			b.fillInput()
			l.seamless = true
			r := b.drive(l)
			r.cycle()
			require.NoError(t, r.driver.write(0, int64(len(r.committed))+1))
			require.NoError(t, r.driver.init())
			r.cycle()
			r.check()
		})
	}
}

// TestClientsGoOnWhileEachBrokerIsKilled: the libraries run transactions without a
// break while each of three brokers is down in turn. Meanwhile transaction.version
// goes from 2 to 1 and back, and the running Java producer follows.
func TestClientsGoOnWhileEachBrokerIsKilled(t *testing.T) {
	t.Parallel()
	c := kit.StartCluster(t, 3, map[string]string{
		"group.initial.rebalance.delay.ms":     "0",
		"offsets.topic.num.partitions":         "3",
		"transaction.state.log.num.partitions": "3",
	})
	b, topics := bed{t, c.Addrs()}, []string{"input", "__consumer_offsets", "__transaction_state"}
	c.CreateTopic("input", 1, -1)
	b.fillInput()
	var runs []*driverRun
	for _, l := range libraries("java", "franz-go") {
		c.CreateTopic(l.name, driverPartitions, -1)
		runs, topics = append(runs, b.drive(l)), append(topics, l.name)
	}
	ctx, stop := context.WithCancel(t.Context())
	defer stop()
	workers := kit.NewWorkers(t)
	for _, r := range runs {
		workers.Go(func() {
			for clean := false; t.Context().Err() == nil; clean = r.cycle() {
				if clean && ctx.Err() != nil {
					r.check()
					return
				}
			}
		})
	}
	for i, version := range []int16{2, 1, 2} {
		id := int32(i + 1)
		if i > 0 {
			b.setVersion(version)
		}
		b.awaitCycles(runs)
		c.Node(id).Kill()
		b.awaitCycles(runs)
		c.Start(id)
		c.AwaitInSync(topics...)
		// A client learns the version when it connects, so the node has to lead again.
		b.await("the preferred replicas lead", func(ctx context.Context, client *kgo.Client) bool {
			_, err := kadm.NewClient(client).ElectLeaders(ctx, kadm.ElectPreferredReplica, nil)
			return err == nil && (runs[0].name != "java" || b.versionInUse("java") == version || t.Failed())
		})
	}
	b.awaitCycles(runs)
	stop()
	defer time.AfterFunc(3*kit.ClusterTimeout, c.KillAll).Stop() // ends a client that only gets errors
	workers.Wait()
}

// awaitCycles waits until every library has run a whole cycle from now on.
func (b bed) awaitCycles(runs []*driverRun) {
	b.t.Helper()
	var goals []int64
	for _, r := range runs {
		goals = append(goals, r.cycles.Load()+2)
	}
	for i, r := range runs {
		kit.Eventually(b.t, kit.ClusterTimeout, r.name+" goes on", func() bool {
			require.False(b.t, b.t.Failed())
			return r.cycles.Load() >= goals[i]
		})
	}
}
