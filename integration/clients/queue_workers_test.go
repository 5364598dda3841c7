package clients

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"
	"sync"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"

	"strandline/integration/kit"
	"strandline/metadata/config"
)

// workedQueue is a share group, and the topic of the same name.
type workedQueue struct {
	*testing.T
	name   string
	addr   string
	client *kgo.Client
	admin  *kadm.Client
	// start starts workers that behave as in Workers.java. stop closes them all at once.
	start func(q *workedQueue, workers int, topics ...string) (stop func())

	mu   sync.Mutex
	seen map[string]int
}

func (q *workedQueue) note(value string) {
	q.mu.Lock()
	defer q.mu.Unlock()
	q.seen[value]++
}

func (q *workedQueue) timesSeen(value string) int {
	q.mu.Lock()
	defer q.mu.Unlock()
	return q.seen[value]
}

func startJavaWorkers(q *workedQueue, workers int, topics ...string) (stop func()) {
	program := kit.JavaClient(q.T, "testdata/Workers.java",
		append([]string{q.addr, q.name, fmt.Sprint(workers)}, topics...)...)
	var reading sync.WaitGroup
	reading.Go(func() {
		for line := range program.Lines() {
			q.note(line)
		}
	})
	return func() {
		program.Say("stop")
		reading.Wait()
	}
}

func startFranzWorkers(q *workedQueue, workers int, topics ...string) (stop func()) {
	ctx, cancel := context.WithCancel(q.Context())
	var running sync.WaitGroup
	stop = func() {
		cancel()
		running.Wait()
	}
	q.Cleanup(stop)
	for range workers {
		worker, err := kgo.NewClient(kgo.SeedBrokers(q.addr), kgo.ShareGroup(q.name), kgo.ConsumeTopics(topics...))
		require.NoError(q, err)
		running.Go(func() {
			defer worker.Close()
			for ctx.Err() == nil {
				fetches := worker.PollFetches(ctx)
				if errors.Is(fetches.Err(), kerr.TopicAuthorizationFailed) {
					q.note("denied")
				}
				for r := range fetches.RecordsAll() {
					q.note(string(r.Value))
					r.Ack(kgo.AckAccept)
				}
			}
		})
	}
	return stop
}

func (q *workedQueue) create(topic string, partitions int32) {
	_, err := q.admin.CreateTopic(q.Context(), partitions, 1, nil, topic)
	require.NoError(q, err)
}

func (q *workedQueue) write(partition int32, value string) string {
	record := &kgo.Record{Topic: q.name, Partition: partition, Value: []byte(value)}
	require.NoError(q, q.client.ProduceSync(q.Context(), record).FirstErr())
	return value
}

func (q *workedQueue) awaitSeen(values ...string) {
	q.Helper()
	kit.Eventually(q, time.Minute, "the workers get every record", func() bool {
		return !slices.ContainsFunc(values, func(v string) bool { return q.timesSeen(v) == 0 })
	})
}

// awaitMembers waits until so many members have their final assignments.
func (q *workedQueue) awaitMembers(count int) {
	kit.Eventually(q, time.Minute, "the workers have joined", func() bool {
		described, _ := q.admin.DescribeShareGroups(q.Context(), q.name)
		g := described[q.name]
		return len(g.Members) == count && !slices.ContainsFunc(g.Members, func(m kadm.ShareGroupMember) bool {
			return m.MemberEpoch != g.GroupEpoch
		})
	})
}

func TestWorkersOfAQueue(t *testing.T) {
	t.Parallel()
	settings := maps.Clone(quickQueues)
	settings["authorizer.class.name"] = config.StandardAuthorizer
	settings["allow.everyone.if.no.acl.found"] = "true"
	settings["auto.create.topics.enable"] = "false"
	s := kit.Start(t, settings)
	for client, start := range map[string]func(*workedQueue, int, ...string) func(){
		"java":     startJavaWorkers,
		"franz-go": startFranzWorkers,
	} {
		for name, run := range map[string]func(*workedQueue){
			"stop":      workersStopTogether,
			"forbidden": oneTopicIsForbidden,
			"late":      topicIsCreatedLate,
		} {
			t.Run(client+"-"+name, func(t *testing.T) {
				if name != "late" {
					kit.OnlyLong(t)
				}
				t.Parallel()
				c, err := kgo.NewClient(kgo.SeedBrokers(s.Addr), kgo.RecordPartitioner(kgo.ManualPartitioner()),
					kgo.ProducerLinger(0), kgo.MetadataMinAge(10*time.Millisecond))
				require.NoError(t, err)
				defer c.Close()
				run(
					&workedQueue{
						T:      t,
						name:   client + "-" + name,
						addr:   s.Addr,
						client: c,
						admin:  kadm.NewClient(c),
						start:  start,
						seen:   map[string]int{},
					},
				)
			})
		}
	}
}

func workersStopTogether(q *workedQueue) {
	q.create(q.name, 1)
	setShareGroup(q.T, q.addr, q.name)
	var written []string
	for range 3 {
		stop := q.start(q, 16, q.name)
		q.awaitMembers(16)
		stopped := make(chan struct{})
		for n, running := 0, true; running; n++ {
			if n == 50 {
				go func() {
					defer close(stopped)
					stop()
				}()
			}
			written = append(written, q.write(0, fmt.Sprint("job ", len(written))))
			kit.Pause(20 * time.Millisecond)
			select {
			case <-stopped:
				running = false
			default:
			}
		}
	}
	defer q.start(q, 1, q.name)()
	q.awaitSeen(written...)
}

func oneTopicIsForbidden(q *workedQueue) {
	secrets := q.name + "-secrets"
	q.create(q.name, 1)
	q.create(secrets, 12)
	setShareGroup(q.T, q.addr, q.name)
	_, err := q.admin.CreateACLs(q.Context(), kadm.NewACLs().Topics(secrets).Allow("User:ANONYMOUS").
		Operations(kadm.OpDescribe).ResourcePatternType(kadm.ACLPatternLiteral))
	require.NoError(q, err)
	defer q.start(q, 1, q.name, secrets, "unknown")()
	q.awaitSeen("denied")
	for n := range 30 {
		q.awaitSeen(q.write(0, fmt.Sprint("job ", n)))
	}
	require.Less(q, q.timesSeen("denied"), 30*12/2, "the worker works off the same denials before each job")
}

func topicIsCreatedLate(q *workedQueue) {
	q.create(q.name+"-old", 1) // franz-go joins only once one of its topics exists
	defer q.start(q, 1, q.name, q.name+"-old")()
	q.awaitMembers(1)
	q.create(q.name, 2)
	q.awaitSeen(q.write(0, "first"), q.write(1, "second"))
}
