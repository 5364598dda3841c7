package api

import (
	"context"
	"slices"

	"github.com/twmb/franz-go/pkg/kmsg"

	"strandline/internal/cluster"
)

// describeLogDirs lists the replicas in each log directory. Sizes exclude
// remote-only data.
//
// Versions: v3 adds a top-level error code, v4 the file system sizes, and v5 whether a directory is cordoned.
func (h *Handler) describeLogDirs(
	_ context.Context, _ call, req *kmsg.DescribeLogDirsRequest,
) *kmsg.DescribeLogDirsResponse {
	resp := kmsg.NewPtrDescribeLogDirsResponse()
	asked := map[string][]int32{}
	for i := range req.Topics {
		asked[req.Topics[i].Topic] = append(asked[req.Topics[i].Topic], req.Topics[i].Partitions...)
	}
	wanted := func(r LogDirReplica) bool {
		return req.Topics == nil || slices.Contains(asked[r.Topic], r.Partition)
	}
	for _, d := range h.cfg.LogDirs.Describe() {
		out := kmsg.NewDescribeLogDirsResponseDir()
		out.Dir = d.Path
		out.TotalBytes = d.TotalBytes
		out.UsableBytes = d.UsableBytes
		out.IsCordoned = d.Cordoned
		if d.Offline {
			out.ErrorCode = codeKafkaStorageError
		}
		for _, r := range d.Replicas {
			if !wanted(r) {
				continue
			}
			if n := len(out.Topics); n == 0 || out.Topics[n-1].Topic != r.Topic {
				t := kmsg.NewDescribeLogDirsResponseDirTopic()
				t.Topic = r.Topic
				out.Topics = append(out.Topics, t)
			}
			p := kmsg.NewDescribeLogDirsResponseDirTopicPartition()
			p.Partition = r.Partition
			p.Size = r.Bytes
			p.OffsetLag = r.Lag
			p.IsFuture = r.Future
			t := &out.Topics[len(out.Topics)-1]
			t.Partitions = append(t.Partitions, p)
		}
		resp.Dirs = append(resp.Dirs, out)
	}
	return resp
}

// noLogDirs implements LogDirs for a broker without log directories.
type noLogDirs struct{}

func (noLogDirs) Known(string) bool                         { return false }
func (noLogDirs) Move(cluster.TopicPartition, string) error { return ErrReplicaNotAvailable }
func (noLogDirs) Describe() []LogDir                        { return nil }
