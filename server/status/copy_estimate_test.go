package status

import (
	"net/url"
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"strandline/admin/report"
	"strandline/integration/kit/images"
	"strandline/metadata/command"
	"strandline/metadata/placement"
	"strandline/metadata/request"
)

func plannedMove(topic string, partition int32, from, to ids) placement.Move {
	placed := placement.PlacedPartition{Topic: topic, Index: partition, Replicas: from, Bytes: 100}
	return placement.Move{PlacedPartition: placed, Target: to}
}

func TestTheBusiestBrokerIsASenderOrAReceiver(t *testing.T) {
	bubble(t, func(k *kit) {
		k.topic("shop", images.Healthy(1), images.Healthy(2))
		for name, c := range map[string]struct {
			first, second  ids
			bytes, busiest int64
		}{
			"nothing is added":  {ids{1}, ids{2}, 0, 0},
			"separate pairs":    {ids{2}, ids{3}, 200, 100},
			"one receives both": {ids{3}, ids{3}, 200, 200},
			"one sends twice":   {ids{2, 3}, ids{2}, 200, 200},
		} {
			e := k.r.estimateCopies(k.Context(), k.Image(), []placement.Move{
				plannedMove("shop", 0, ids{1}, c.first), plannedMove("shop", 1, ids{2}, c.second),
			})
			assert.Equal(k, []int64{c.bytes, c.busiest}, []int64{e.Bytes, e.BusiestBytes}, name)
		}
	})
}

func TestOnlyLargeSegmentsThatAreUploadedCountAsLarge(t *testing.T) {
	bubble(t, func(k *kit) {
		for name, c := range map[string]struct {
			configs map[string]string
			large   int64
		}{
			"default":  {nil, 100},
			"small":    {map[string]string{"segment.bytes": "134217728"}, 0},
			"untiered": {map[string]string{"remote.storage.enable": "false"}, 0},
			"paused":   {map[string]string{"remote.log.copy.disable": "true"}, 0},
		} {
			k.AddTopic(command.TopicCreated{Name: name, TieredByDefault: true, Configs: c.configs}, images.Healthy(1))
			e := k.r.estimateCopies(k.Context(), k.Image(), []placement.Move{plannedMove(name, 0, ids{1}, ids{2})})
			assert.Equal(k, c.large, e.LargeSegmentBytes, name)
		}
	})
}

func TestADrainAnswersWithAnEstimateAtTheRunningRate(t *testing.T) {
	bubble(t, func(k *kit) {
		id := k.topic("shop", images.Healthy(1, 2), images.Healthy(2, 3)).Topic.String()
		k.answer(1, replicaSizesCall.method, replicaSizes{id: {0: 100}})
		k.answer(2, replicaSizesCall.method, replicaSizes{id: {0: 90, 1: 7}})
		k.answer(3, replicaSizesCall.method, replicaSizes{})
		for running, want := range map[int64]int64{0: request.DefaultMoveRate, 5: 5, request.NoMoveLimit: 0} {
			k.Apply(command.MovementSet{Movement: request.Movement{Rate: running}})
			e, err := k.r.Drain(k.Context(), url.Values{"broker": {"1"}})
			require.NoError(k, err)
			assert.Equal(k, report.CopyEstimate{Bytes: 100, BusiestBytes: 100, LargeSegmentBytes: 100, Rate: want}, e)
		}
	})
}

func TestAnEstimateCountsTheRestOfRunningMoves(t *testing.T) {
	bubble(t, func(k *kit) {
		tp := k.topic("shop", movingTo3, images.Healthy(1))
		running := []request.Move{{Partition: tp, From: ids{1}, To: ids{3}}}
		k.Apply(command.MovementSet{Movement: request.Movement{Drained: ids{1}, Moving: running}})
		k.answer(1, replicaSizesCall.method, replicaSizes{tp.Topic.String(): {0: 100, 1: 7}})
		k.answer(2, replicaSizesCall.method, replicaSizes{})
		k.answer(3, replicaSizesCall.method, replicaSizes{tp.Topic.String(): {0: 30}})
		e, err := k.r.Drain(k.Context(), url.Values{"broker": {"1"}})
		require.NoError(k, err)
		assert.EqualValues(k, 70+7, e.(report.CopyEstimate).BusiestBytes)

		redirected := k.r.estimateCopies(k.Context(), k.Image(), []placement.Move{plannedMove("shop", 0, ids{3}, ids{2})})
		assert.EqualValues(k, 100, redirected.Bytes)
	})
}
