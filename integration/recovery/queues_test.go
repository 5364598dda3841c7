package recovery

import (
	"testing"
	"time"

	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kmsg"

	"strandline/integration/kit"
)

// TestQueuesReturnWithTheirSettings loses a cluster with a started and an undecided queue.
func TestQueuesReturnWithTheirSettings(t *testing.T) {
	t.Parallel()
	_, store := folderStore(t)
	lost := startSite(t, 1, store)
	lost.create("jobs", 2)
	lost.fill("jobs", 2, 3, "a")
	setting := kmsg.IncrementalAlterConfigsRequestResourceConfig{Name: "share.delivery.count.limit", Value: new("3")}
	altered, err := (&kmsg.IncrementalAlterConfigsRequest{Resources: []kmsg.IncrementalAlterConfigsRequestResource{
		{ResourceType: 32, ResourceName: "workers", Configs: []kmsg.IncrementalAlterConfigsRequestResourceConfig{setting}},
	}}).RequestWith(t.Context(), lost.client())
	require.NoError(t, err)
	require.Zero(t, altered.Resources[0].ErrorCode)
	reset, client := &kmsg.AlterShareGroupOffsetsRequest{
		GroupID: "workers",
		Topics: []kmsg.AlterShareGroupOffsetsRequestTopic{
			{
				Topic: "jobs", Partitions: []kmsg.AlterShareGroupOffsetsRequestTopicPartition{
					{StartOffset: 2}, {Partition: 1, StartOffset: -1},
				},
			},
		},
	}, lost.client()
	kit.Eventually(t, time.Minute, "the queues are stored", func() bool {
		resp, err := reset.RequestWith(t.Context(), client)
		return err == nil && resp.ErrorCode == 0
	})
	lost.flush()
	lost.KillAll()

	s := startSite(t, 3, store)
	require.Equal(t, 1, s.recover("--execute").Groups)
	describe, client := &kmsg.DescribeShareGroupOffsetsRequest{
		Groups: []kmsg.DescribeShareGroupOffsetsRequestGroup{{GroupID: "workers"}},
	}, s.client()
	var got [][2]int64
	kit.Eventually(t, time.Minute, "each leader tells its end offset", func() bool {
		resp, err := describe.RequestWith(t.Context(), client)
		got = nil
		if err != nil || len(resp.Groups[0].Topics) == 0 {
			return false
		}
		for _, p := range resp.Groups[0].Topics[0].Partitions {
			if p.ErrorCode == 0 {
				got = append(got, [2]int64{p.StartOffset, p.Lag})
			}
		}
		return len(got) == 2
	})
	require.Equal(t, [][2]int64{{2, 1}, {0, 3}}, got)
	configs, err := (&kmsg.DescribeConfigsRequest{Resources: []kmsg.DescribeConfigsRequestResource{
		{ResourceType: 32, ResourceName: "workers", ConfigNames: []string{setting.Name}},
	}}).RequestWith(t.Context(), client)
	require.NoError(t, err)
	require.Equal(t, setting.Value, configs.Resources[0].Configs[0].Value)
}
