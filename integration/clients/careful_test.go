package clients

import (
	"context"
	"os"
	"regexp"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"strandline/integration/kit"
)

// carefulLimit allows for a consumer that could not leave its group, and so waits out its own session.
const carefulLimit = 2 * groupLimit

// carefulClient runs a row of the table in docs/clients.md.
type carefulClient struct {
	// start starts the "producer" or the "consumer", given the code spans of its cell. stop returns once it has ended.
	start func(l *ledger, role string, spans []string) (stop func())
	// source is the file that must contain those spans. It is "" if they are settings, which start passes on.
	source string
	inGate bool
}

var carefulClients = map[string]carefulClient{
	"Java": {start: func(l *ledger, role string, settings []string) func() {
		return l.follow(kit.JavaClient(l.t, "testdata/Careful.java", append(l.arguments(role), settings...)...))
	}},
	"librdkafka":   {start: carefulPython("librdkafka"), inGate: true},
	"kafka-python": {start: carefulPython("kafka-python")},
	"kafkajs": {
		start: func(l *ledger, role string, _ []string) func() {
			return l.follow(kit.NodeProgram(l.t, "testdata/careful.js", l.arguments(role)...))
		},
		source: "testdata/careful.js",
	},
	"franz-go": carefulInProcess(carefulFranzProducer, carefulFranzConsumer),
	"sarama":   carefulInProcess(carefulSaramaProducer, carefulSaramaConsumer),
	"kafka-go": carefulInProcess(carefulKafkaGoProducer, carefulKafkaGoConsumer),
}

func carefulPython(library string) func(*ledger, string, []string) func() {
	return func(l *ledger, role string, settings []string) func() {
		args := append([]string{library}, l.arguments(role)...)
		return l.follow(kit.PythonProgram(l.t, "testdata/careful.py", append(args, settings...)...))
	}
}

func carefulInProcess(producer, consumer carefulGo) carefulClient {
	roles := map[string]carefulGo{"producer": producer, "consumer": consumer}
	start := func(l *ledger, role string, _ []string) func() {
		ctx, cancel := context.WithCancel(l.t.Context())
		var running sync.WaitGroup
		running.Go(func() { assert.NoError(l.t, roles[role](ctx, l), "the %s of %s", role, l.topic) })
		l.t.Cleanup(running.Wait)
		return func() {
			cancel()
			running.Wait()
		}
	}
	return carefulClient{start: start, source: "gocareful_test.go"}
}

// ledger holds what one client's producer and consumer have said.
type ledger struct {
	t     *testing.T
	addrs []string
	topic string // also the name of the client and of its group

	mu      sync.Mutex
	written []string
	read    map[string]bool
	remarks map[string]int
}

func newLedger(t *testing.T, c *kit.Cluster, topic string) *ledger {
	return &ledger{t: t, addrs: c.Addrs(), topic: topic, read: map[string]bool{}, remarks: map[string]int{}}
}

func (l *ledger) arguments(role string) []string {
	return []string{role, strings.Join(l.addrs, ","), l.topic}
}

func (l *ledger) note(word, what string) {
	l.mu.Lock()
	defer l.mu.Unlock()
	switch word {
	case "written":
		l.written = append(l.written, what)
	case "read":
		l.read[what] = true
	default:
		l.remarks[word+" "+what]++
	}
}

func (l *ledger) noteWrite(value string, err error) {
	if err != nil {
		l.note("refused", err.Error())
		return
	}
	l.note("written", value)
}

// follow notes a program's lines.
func (l *ledger) follow(program *kit.Talk) (stop func()) {
	ended, end := context.WithCancel(context.Background())
	go func() {
		defer end()
		for line := range program.Lines() {
			word, what, _ := strings.Cut(line, " ")
			l.note(word, what)
		}
	}()
	return func() {
		program.Say("stop")
		kit.Eventually(l.t, carefulLimit, "a program of "+l.topic+" ends", func() bool { return ended.Err() != nil })
	}
}

// counts returns how many records are acknowledged, and how many of the first n of them are unread.
func (l *ledger) counts(n int) (written, unread int) {
	l.mu.Lock()
	defer l.mu.Unlock()
	for _, value := range l.written[:n] {
		if !l.read[value] {
			unread++
		}
	}
	return len(l.written), unread
}

// awaitWrites waits for more acknowledgements.
func (l *ledger) awaitWrites() {
	before, _ := l.counts(0)
	kit.Eventually(l.t, carefulLimit, l.topic+" writes", func() bool {
		written, _ := l.counts(0)
		return written >= before+30
	})
}

// awaitReads waits until every record that is acknowledged now has been read.
func (l *ledger) awaitReads() {
	written, _ := l.counts(0)
	kit.Eventually(l.t, carefulLimit, l.topic+" reads every acknowledged record", func() bool {
		_, unread := l.counts(written)
		return unread == 0
	})
}

func (l *ledger) report() {
	l.mu.Lock()
	defer l.mu.Unlock()
	unread := slices.DeleteFunc(slices.Clone(l.written), func(value string) bool { return l.read[value] })
	l.t.Logf("%s: %d written, %d unread from %v; %v",
		l.topic, len(l.written), len(unread), unread[:min(len(unread), 10)], l.remarks)
}

// tableOfClients returns the code spans of the manual's table, by client and role.
func tableOfClients(t *testing.T) map[string]map[string][]string {
	page, err := os.ReadFile("../../docs/clients.md")
	require.NoError(t, err)
	spans := func(cell string) (all []string) {
		for _, m := range regexp.MustCompile("`(.+?)`").FindAllStringSubmatch(cell, -1) {
			all = append(all, m[1])
		}
		return all
	}
	table := map[string]map[string][]string{}
	for _, m := range regexp.MustCompile(`(?m)^\| (.+) \| (.+) \| (.+) \|$`).FindAllStringSubmatch(string(page), -1)[1:] {
		table[m[1]] = map[string][]string{"producer": spans(m[2]), "consumer": spans(m[3])}
	}
	return table
}

func TestTheCarefulProgramsFollowTheTableOfClients(t *testing.T) {
	t.Parallel()
	table := tableOfClients(t)
	require.Len(t, table, len(carefulClients))
	for name, c := range carefulClients {
		require.Contains(t, table, name)
		if c.source == "" {
			continue
		}
		source, err := os.ReadFile(c.source)
		require.NoError(t, err)
		words := strings.Join(strings.Fields(string(source)), " ")
		for _, span := range append(table[name]["producer"], table[name]["consumer"]...) {
			require.True(t, strings.Contains(words, span), "%s lacks %s", c.source, span)
		}
	}
}

// Each producer writes throughout: before its group exists, during a rolling restart, and while its consumer restarts.
func TestEachRowOfTheTableOfClientsLosesNothing(t *testing.T) {
	t.Parallel()
	c := kit.StartCluster(t, 3, quickGroups())
	table := tableOfClients(t)
	var ledgers []*ledger
	for name, client := range carefulClients {
		if client.inGate || kit.AllCases() {
			c.CreateTopic(name, 6, 3)
			l := newLedger(t, c, name)
			defer l.report()
			ledgers = append(ledgers, l)
		}
	}
	each := func(do func(*ledger)) {
		for _, l := range ledgers {
			do(l)
		}
	}
	start := func(role string) (stop func()) {
		stops := map[*ledger]func(){}
		each(func(l *ledger) { stops[l] = carefulClients[l.topic].start(l, role, table[l.topic][role]) })
		return func() { each(func(l *ledger) { stops[l]() }) }
	}

	stopProducers := start("producer")
	each((*ledger).awaitWrites)
	stopConsumers := start("consumer")
	each((*ledger).awaitReads)
	for id := int32(1); id <= 3; id++ {
		require.Zero(t, c.Node(id).Stop())
		kit.Pause(time.Second)
		c.Start(id)
		each(func(l *ledger) { c.AwaitInSync(l.topic, "__consumer_offsets") })
		each((*ledger).awaitWrites)
	}
	stopConsumers()
	each((*ledger).awaitWrites)
	stopConsumers = start("consumer")
	each((*ledger).awaitWrites)
	each((*ledger).awaitReads)
	stopProducers()
	each((*ledger).awaitReads)
	stopConsumers()
}
