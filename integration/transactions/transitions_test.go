package transactions

import (
	"fmt"
	"maps"
	"os"
	"slices"
	"strings"
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"strandline/integration/kit"
)

const transitionsFile = "testdata/transitions-kafka-4.4.0.txt"

var transitionRequests = map[string]func(*rawTxn) int16{
	"new":     func(r *rawTxn) int16 { r.producer, r.epoch = -1, -1; return r.init(60000) },
	"resume":  func(r *rawTxn) int16 { return r.init(60000) },
	"add":     func(r *rawTxn) int16 { return r.add("t") },
	"verify":  func(r *rawTxn) int16 { return r.verify("t") },
	"commit1": func(r *rawTxn) int16 { return r.end(4, true) },
	"abort1":  func(r *rawTxn) int16 { return r.end(4, false) },
	"commit2": func(r *rawTxn) int16 { return r.end(5, true) },
	"abort2":  func(r *rawTxn) int16 { return r.end(5, false) },
}

// transitionDifferences are our answers where they are not Kafka's. See docs/divergence.md
// and the package comment of integration/protocol.
var transitionDifferences = map[string]string{
	// Only the current instance can resume, and it always can.
	"v2 new add, previous resume": "PRODUCER_FENCED, Ongoing 1",
	"v2 new add, next resume":     "PRODUCER_FENCED, Ongoing 1",
	"v1 new add, current resume":  "epoch 2, Empty 2",
	"v1 new add, previous resume": "PRODUCER_FENCED, Ongoing 1",
	"v1 new add, next resume":     "PRODUCER_FENCED, Ongoing 1",
	// A fenced instance is not taken for a retry of the current one.
	"v2 new add commit1, previous abort2":  "PRODUCER_FENCED, CompleteCommit 1",
	"v2 new add commit1, previous commit2": "PRODUCER_FENCED, CompleteCommit 1",
	"v2 new add abort1, previous abort2":   "PRODUCER_FENCED, CompleteAbort 1",
	"v2 new add abort1, previous commit2":  "PRODUCER_FENCED, CompleteAbort 1",
	"v1 timeout, previous abort2":          "PRODUCER_FENCED, CompleteAbort 1",
	"v1 timeout, previous commit2":         "PRODUCER_FENCED, CompleteAbort 1",
	// A commit that an abort has overtaken is not fatal (KAFKA-20785).
	"v2 timeout, previous commit2":        "PRODUCER_FENCED, CompleteAbort 1",
	"v2 new add abort2, previous commit2": "PRODUCER_FENCED, CompleteAbort 2",
}

// TestTransitionsAreKafkas sends every request after every history, from the current
// producer and from its neighbours. With STRANDLINE_RECORD=1 it starts Apache Kafka
// and records its answers.
func TestTransitionsAreKafkas(t *testing.T) {
	t.Parallel()
	set := map[string]string{
		"transaction.state.log.num.partitions":                        "1",
		"transaction.abort.timed.out.transaction.cleanup.interval.ms": "5",
	}
	if os.Getenv("STRANDLINE_RECORD") == "1" {
		kafka := kit.NewKafka(t, t.TempDir(), "256M", set)
		kafka.QuickStart = true
		require.NoError(t,
			os.WriteFile(transitionsFile, []byte(strings.Join(transitionTable(t, kafka.Start()), "\n")+"\n"), 0o644))
	}
	recorded, err := os.ReadFile(transitionsFile)
	require.NoError(t, err)
	want := strings.Split(strings.TrimSpace(string(recorded)), "\n")
	got := transitionTable(t, kit.Dial(t, kit.Start(t, set).Addr))
	require.Len(t, got, len(want))
	for i, line := range want {
		name, kafkas, _ := strings.Cut(line, ": ")
		if ours, differs := transitionDifferences[name]; differs {
			assert.NotEqual(t, kafkas, ours, name)
			line = name + ": " + ours
		}
		assert.Equal(t, line, got[i])
	}
}

func transitionTable(t *testing.T, c *kit.Raw) (lines []string) {
	newRawTxn(t, c, "setup").createTopic("t", 1)
	rows := func(version int, histories ...string) {
		for _, history := range histories {
			for _, sender := range []string{"current", "previous", "next", "stranger"} {
				for _, request := range slices.Sorted(maps.Keys(transitionRequests)) {
					name := fmt.Sprintf("v%d %s, %s %s", version, history, sender, request)
					lines = append(lines, name+": "+transitionOutcome(newRawTxn(t, c, name), history, sender, request))
				}
			}
		}
	}
	rows(2, "new", "resume", "new add", "new add commit1", "new add abort1", "new add commit2",
		"new add abort2", "timeout")
	resp := c.Call(&kmsg.UpdateFeaturesRequest{
		Version:       1,
		TimeoutMillis: 60000,
		FeatureUpdates: []kmsg.UpdateFeaturesRequestFeatureUpdate{
			{Feature: "transaction.version", MaxVersionLevel: 1, UpgradeType: 2},
		},
	})
	require.Zero(t, resp.(*kmsg.UpdateFeaturesResponse).ErrorCode)
	kit.Eventually(t, kit.ClusterTimeout, "the broker has transaction.version 1", func() bool {
		versions := c.Call(&kmsg.ApiVersionsRequest{
			Version:               3,
			ClientSoftwareName:    "test",
			ClientSoftwareVersion: "1",
		}).(*kmsg.ApiVersionsResponse)
		return slices.ContainsFunc(versions.FinalizedFeatures, func(f kmsg.ApiVersionsResponseFinalizedFeature) bool {
			return f.Name == "transaction.version" && f.MaxVersionLevel == 1
		})
	})
	rows(1, "new add", "timeout")
	return lines
}

// transitionOutcome returns the answer to a request, and the state that it leaves.
func transitionOutcome(r *rawTxn, history, sender, request string) string {
	require.Zero(r.t, r.init(1))
	for step := range strings.FieldsSeq(history) {
		if step == "timeout" {
			require.Zero(r.t, r.add("t"))
			r.describe("Ongoing")
		} else {
			require.Zero(r.t, transitionRequests[step](r), r.id)
		}
	}
	r.epoch = r.describe().ProducerEpoch + map[string]int16{"previous": -1, "next": 1}[sender]
	if sender == "stranger" {
		r.producer += 100_000
	}
	code := transitionRequests[request](r)
	answer := fmt.Sprint("epoch ", r.epoch)
	if code != 0 {
		answer = kerr.TypedErrorForCode(code).Message
	}
	if history == "timeout" {
		r.describe("Ongoing") // a new transaction times out too
	}
	d := r.describe()
	return fmt.Sprintf("%s, %s %d", answer, d.State, d.ProducerEpoch)
}
