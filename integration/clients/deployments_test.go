package clients

import (
	"encoding/json"
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"

	"strandline/integration/kit"
)

// application is a consumer that is deployed several times. It runs testdata/deployed.py or testdata/Deployed.java.
type application struct {
	client, protocol string
	pattern          bool
}

var applications = []application{
	{"confluent", "classic", false},
	{"confluent", "classic", true},
	{"confluent", "consumer", false},
	{"confluent", "consumer", true},
	{"java", "classic", false},
	{"java", "classic", true},
	{"java", "consumer", false},
	{"java", "consumer", true},
	{"streams", "classic", false},
	{"streams", "classic", true},
	{"streams", "streams", false}, // this protocol has no patterns
}

// name is also the application's group id.
func (a application) name() string {
	if a.pattern {
		return a.client + "_" + a.protocol + "_pattern"
	}
	return a.client + "_" + a.protocol
}

// site is a server to which applications are deployed.
type site struct {
	t       *testing.T
	server  *kit.Server
	admin   *kadm.Client
	session string // in ms
	state   string // the directory of Streams
	written int
}

func newSite(t *testing.T, session, retention time.Duration) *site {
	s := &site{t: t, session: fmt.Sprint(session.Milliseconds()), state: t.TempDir()}
	set := map[string]string{
		"offsets.topic.num.partitions":             "1",
		"offsets.retention.minutes":                fmt.Sprint(retention.Minutes()),
		"offsets.retention.check.interval.ms":      "500",
		"group.initial.rebalance.delay.ms":         "0",
		"group.streams.initial.rebalance.delay.ms": "0",
	}
	for _, prefix := range []string{"group.consumer.", "group.streams."} {
		for _, key := range []string{"min.session.timeout.ms", "max.session.timeout.ms", "session.timeout.ms"} {
			set[prefix+key] = s.session
		}
		set[prefix+"min.heartbeat.interval.ms"] = "300"
		set[prefix+"heartbeat.interval.ms"] = "300"
	}
	s.server = kit.Start(t, set)
	s.admin = kadm.NewClient(s.connect())
	return s
}

func (s *site) connect(opts ...kgo.Opt) *kgo.Client {
	client, err := kgo.NewClient(append(opts, kgo.SeedBrokers(s.server.Addr))...)
	require.NoError(s.t, err)
	s.t.Cleanup(client.Close)
	return client
}

func (s *site) create(topic string) {
	_, err := s.admin.CreateTopic(s.t.Context(), 1, 1, nil, topic)
	require.NoError(s.t, err)
}

// write produces a record, and returns its value. A new client knows partitions that were just added.
func (s *site) write(topic string, partition int32) string {
	s.written++
	r := &kgo.Record{Topic: topic, Partition: partition, Value: fmt.Append(nil, "record-", s.written)}
	producer := s.connect(kgo.RecordPartitioner(kgo.ManualPartitioner()))
	require.NoError(s.t, producer.ProduceSync(s.t.Context(), r).FirstErr())
	return string(r.Value)
}

// committed returns the sum of a group's offsets in the topics that applications read.
func (s *site) committed(a application) (sum int64) {
	offsets, err := s.admin.FetchOffsets(s.t.Context(), a.name())
	require.NoError(s.t, err)
	offsets.Each(func(o kadm.OffsetResponse) {
		if strings.HasPrefix(o.Topic, "in-") {
			sum += o.At
		}
	})
	return sum
}

// hasLeft reports whether the application's group has settled without it.
func (s *site) hasLeft(a application) bool {
	out, problem, code := s.server.CLI("", "group", "describe", a.name(), "-o", "json")
	require.Zero(s.t, code, problem)
	var g struct {
		State   string
		Members []struct{ ClientID string }
	}
	require.NoError(s.t, json.Unmarshal([]byte(out), &g))
	return g.State == "Empty" || (g.State == "Stable" && len(g.Members) == 1 && g.Members[0].ClientID == "kgo")
}

// deploy starts an application on the topics, whose names begin with "in-". It returns once the application has read
// the last record that was written, and has committed all. It must read no other record first.
func (s *site) deploy(a application, instance, last string, topics ...string) (stop func()) {
	s.t.Helper()
	if a.pattern {
		topics = []string{"^in-.*"}
	}
	args := []string{s.server.Addr, a.name(), a.protocol, instance, s.session, strings.Join(topics, ",")}
	if a.client == "streams" {
		args = append(args, s.state)
	}
	var app *kit.Talk
	if a.client == "confluent" {
		app = kit.PythonProgram(s.t, "testdata/deployed.py", args...)
	} else {
		app = kit.JavaStreamsClient(s.t, "testdata/Deployed.java", args...)
	}
	line := app.Hear(groupLimit)
	for !strings.HasPrefix(line, "read ") {
		s.t.Log(a.name(), line)
		line = app.Hear(groupLimit)
	}
	require.Equal(s.t, "read "+last, line, a.name())
	kit.Eventually(s.t, groupLimit, a.name()+" commits", func() bool { return s.committed(a) == int64(s.written) })
	return func() { app.End(groupLimit) }
}

// No session ends during this test, and the clients refresh their metadata only when they start.
func TestAStaticMemberGetsNewPartitionsAndTopics(t *testing.T) {
	t.Parallel()
	for _, a := range applications {
		t.Run(a.name(), func(t *testing.T) {
			t.Parallel()
			s := newSite(t, 5*time.Minute, time.Hour)
			run := func(last string, topics ...string) { s.deploy(a, "instance", last, topics...)() }
			rebalances := func() float64 {
				return s.server.Metric("strandline_group_rebalances_total", `type="`+a.protocol+`"`)
			}
			s.create("in-orders")
			run(s.write("in-orders", 0), "in-orders")

			before := rebalances()
			require.Positive(t, before)
			run(s.write("in-orders", 0), "in-orders")
			if a.protocol != "streams" { // without a state store, each start has a new process id
				require.Equal(t, before, rebalances(), "a plain restart")
			}

			before = rebalances()
			grown, err := s.admin.UpdatePartitions(t.Context(), 2, "in-orders")
			require.NoError(t, err)
			require.NoError(t, grown.Error())
			run(s.write("in-orders", 1), "in-orders")
			require.Equal(t, before+1, rebalances(), "a restart with a new partition")

			if a.protocol != "streams" { // a Streams group's topology cannot change
				s.create("in-refunds")
				run(s.write("in-refunds", 0), "in-orders", "in-refunds")
			}
		})
	}
}

// All applications run at once, because the shortest retention is a minute.
func TestOffsetsOutlastAShortStop(t *testing.T) {
	t.Parallel()
	s := newSite(t, 10*time.Second, time.Minute)
	s.create("in-orders")
	s.create("other")
	first := s.write("in-orders", 0)
	var stops []func()
	for _, a := range applications {
		stops = append(stops, s.deploy(a, "", first, "in-orders"))
		if a.protocol == "classic" && a.client != "streams" && !a.pattern {
			// This group stays Stable during the stop, with a member that reads another topic.
			s.connect(kgo.ConsumerGroup(a.name()), kgo.ConsumeTopics("other"), kgo.Balancers(kgo.RangeBalancer()))
		}
	}
	kit.Pause(time.Minute) // the partition is quiet for the whole retention

	for i, a := range applications {
		stops[i]()
		kit.Eventually(t, groupLimit, a.name()+" has left", func() bool { return s.hasLeft(a) })
		kit.Pause(time.Second) // two sweeps
		require.EqualValues(t, 1, s.committed(a), a.name())
	}
	for _, a := range applications {
		kit.Eventually(t, 2*groupLimit, a.name()+" is abandoned", func() bool { return s.committed(a) == 0 })
	}
}
