package status

import (
	"encoding/json"
	"errors"
	"reflect"
	"slices"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"strandline/admin/report"
	"strandline/internal/cluster"
	"strandline/internal/finding"
	"strandline/metadata/command"
	"strandline/metadata/config"
	"strandline/metadata/image"
)

func onlyShop(topic string) bool { return topic != "shop" }

// fill writes "secret" into every string of v, apart from the fields that fixed names.
func fill(v reflect.Value, fixed []string) {
	switch v.Kind() {
	case reflect.String:
		v.SetString("secret")
	case reflect.Pointer:
		v.Set(reflect.New(v.Type().Elem()))
		fill(v.Elem(), fixed)
	case reflect.Slice:
		v.Set(reflect.MakeSlice(v.Type(), 1, 1))
		fill(v.Index(0), fixed)
	case reflect.Struct:
		for i := range v.NumField() {
			if f := v.Type().Field(i); f.IsExported() && !slices.Contains(fixed, f.Name) {
				fill(v.Field(i), fixed)
			}
		}
	}
}

func requireHidden[T any](t *testing.T, hide func(finding.Filter, T) T, fixed string) {
	t.Helper()
	text := func(v T) string {
		data, err := json.Marshal(v)
		require.NoError(t, err)
		return string(data)
	}
	var answer T
	fill(reflect.ValueOf(&answer).Elem(), strings.Fields(fixed))
	whole := text(answer)
	require.NotContains(t, text(hide(onlyShop, answer)), "secret")
	require.Equal(t, whole, text(answer), "other callers may share the answer")
	require.NotContains(t, text(hide(nil, answer)), "Describe")
}

// A new field of text fails this test until it is filtered or listed. The listed ones have
// no free text, or are set or filtered when the answers are merged.
func TestNoFreeTextReachesACallerWithHiddenTopics(t *testing.T) {
	const compaction = " Activity During Object Cause WaitingCause"
	const tier = "Code URL Checksum Topic Key NextUpload Deleting Brokers Unanswered Usage Cost ZoneUsage Zones Mode" +
		" Holds Subcode" + compaction
	requireHidden(t, redactProbeResult, "Directory Code Subcode Pauses Remedy Override")
	requireHidden(t, redactProbeResult, "Directory Findings Certificates Holds ReplicaHolds") // an older release
	requireHidden(t, redactTier, tier)
	requireHidden(t, redactTier, tier+" Undeleted") // an older release
	requireHidden(t, redactPartition, "Seals NextRetention Copies Mode"+compaction)
	requireHidden(t, redactPartition, "Seals NextRetention Copies Mode TierCompaction WaitingCause")
	requireHidden(t, redactQueue, "Topic DeadLetterTopic")
	requireHidden(t, redactVerification, "Store Run Key Problem Topic Unknown")
}

func TestFindingsNameTheTopicsThatTheCallerMayDescribe(t *testing.T) {
	shown := redactProbeResult(onlyShop, report.ProbeResult{
		Findings: []finding.Finding{{Code: codeReplicaOffline, Topics: []string{"payroll", "shop"}, Text: "/d/payroll-0"}},
	})
	require.Equal(t, []finding.Finding{{
		Code:   codeReplicaOffline,
		Topics: []string{"shop"},
		Text:   "replica is offline: shop (details need Describe on all topics)",
	}}, shown.Findings)
	warnings := recoveryWarnings(pausedImage(t, "payroll", "shop"), &config.Broker{}, onlyShop)
	require.Contains(t, warnings[0], "(topics: 2, such as shop)")
}

func TestAFencedBrokerThatAnswersMayBeStarting(t *testing.T) {
	serving, down := report.ProbeResult{Serving: true}, errors.New("refused")
	require.Equal(t, report.Starting, nodeStateAfterProbe(report.Fenced, false, report.ProbeResult{}, nil))
	require.Equal(t, report.Starting, nodeStateAfterProbe(report.Fenced, false, report.ProbeResult{}, errMethodNotServed))
	require.Equal(t, report.Starting, nodeStateAfterProbe(report.Fenced, true, serving, nil),
		"it became ready during the probe")
	require.Equal(t, report.Fenced, nodeStateAfterProbe(report.Fenced, false, serving, nil))
	require.Equal(t, report.Fenced, nodeStateAfterProbe(report.Fenced, false, report.ProbeResult{}, down))
	require.Equal(t, report.Unreachable, nodeStateAfterProbe(report.Active, true, report.ProbeResult{}, down))
	require.Equal(t, report.Stopping, nodeStateAfterProbe(report.Stopping, true, report.ProbeResult{}, nil))
	require.Equal(t, report.Sidelined, nodeStateAfterProbe(report.Stopping, true, serving, nil))
}

// pausedImage has topics whose deletions a recovery has paused.
func pausedImage(t *testing.T, topics ...string) *image.Image {
	img := image.Empty()
	apply := func(sequence uint64, records ...command.Record) {
		var err error
		img, _, err = img.Apply(image.Position{Index: img.Index() + 1, Term: 1}, command.Command{
			Level:           img.Level(),
			ControllerEpoch: 1,
			Sequence:        sequence,
			Records:         records,
		})
		require.NoError(t, err)
	}
	do := func(records ...command.Record) { apply(img.Meta().Sequence+1, records...) }
	apply(0, command.ControllerStarted{Node: 1})
	do(command.ClusterCreated{ClusterID: "c"})
	do(image.Empty().BaseLevelRecords()...)
	do(command.BrokerRegistered{ID: 1})
	for i, name := range topics {
		id := cluster.TopicID{byte(i + 1)}
		one := command.NewPartition{Leader: 1, Replicas: ids{1}, ISR: ids{1}, Dirs: make([]cluster.DirectoryID, 1)}
		do(command.TopicCreated{ID: id, Name: name, Partitions: 1}, command.PartitionsAdded{
			Topic:      id,
			Total:      1,
			Partitions: []command.NewPartition{one},
		})
		do(command.TopicHeld{Topic: id, Hold: cluster.HoldDeletion})
	}
	return img
}
