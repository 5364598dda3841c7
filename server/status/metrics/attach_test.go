package metrics

import (
	"errors"
	"fmt"
	"testing"
	"time"

	"github.com/prometheus/client_golang/prometheus"
	"github.com/stretchr/testify/require"

	"strandline/integration/kit/images"
	"strandline/internal/cluster"
	"strandline/metadata/command"
	"strandline/metadata/config"
	"strandline/tiering/attach"
	"strandline/tiering/manifest"
	"strandline/tiering/objstore"
)

type sourceStates struct {
	states map[cluster.TopicPartition]attach.State
	grown  cluster.TopicID
}

func (s sourceStates) State(tp cluster.TopicPartition) (attach.State, bool) {
	state, ok := s.states[tp]
	return state, ok
}

func (s sourceStates) GrowthError(id cluster.TopicID) error {
	if id == s.grown {
		return errors.New("no room")
	}
	return nil
}

func (sourceStates) StoreError() (bool, error) { return true, nil }

func TestTheLimitOnSeriesHidesNoWaitingAttachedTopic(t *testing.T) {
	b, now := images.New(t), time.Unix(1000, 0)
	add := func(name string, mode config.AttachMode) cluster.TopicPartition {
		return b.AddTopic(command.TopicCreated{Name: name, Configs: map[string]string{config.AttachModeKey: string(mode)}},
			images.Healthy(1), images.Healthy(1))
	}
	add("own", config.NotAttached)
	add("frozen", config.AttachFrozen)
	slow := add("slow", config.AttachFollowed)
	stuck := add("stuck", config.AttachFollowed)
	small := add("small", config.AttachFollowed)
	source := sourceStates{grown: small.Topic, states: map[cluster.TopicPartition]attach.State{
		slow: {CurrentAt: now.Add(-90 * time.Second)},
		stuck: {
			CurrentAt: now.Add(-40 * time.Second), Waiting: &manifest.CorruptError{Key: "k"},
		},
		{Topic: stuck.Topic, Partition: 1}: {
			CurrentAt: now.Add(-5 * time.Second), Waiting: fmt.Errorf("list: %w", objstore.ErrAccess),
		},
	}}
	registry := prometheus.NewPedanticRegistry()
	registry.MustRegister(Attachments(AttachmentInputs{
		Self:           1,
		Image:          b.Image,
		Source:         source,
		Now:            func() time.Time { return now },
		MaxTopicSeries: 1,
	}))
	families, err := registry.Gather()
	require.NoError(t, err)
	got := map[string]float64{}
	for _, f := range families {
		for _, m := range f.GetMetric() {
			name := f.GetName()
			for _, label := range m.GetLabel() {
				name += " " + label.GetValue()
			}
			got[name] = m.GetGauge().GetValue()
		}
	}
	require.Equal(t, map[string]float64{
		"strandline_remote_store_up":                                 1,
		"strandline_attached_topics followed":                        3,
		"strandline_attached_topics frozen":                          1,
		"strandline_attached_topics branch":                          0,
		"strandline_attached_lag_seconds":                            90,
		"strandline_attached_waiting_partitions damaged":             1,
		"strandline_attached_waiting_partitions store":               1,
		"strandline_attached_waiting_partitions growth":              1,
		"strandline_attached_topic_info followed stuck":              1,
		"strandline_attached_topic_lag_seconds stuck":                40,
		"strandline_attached_topic_waiting_partitions damaged stuck": 1,
		"strandline_attached_topic_waiting_partitions store stuck":   1,
	}, got)
}
