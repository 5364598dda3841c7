package consume

import (
	"cmp"
	"context"
	"encoding/binary"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kmsg"

	"strandline/admin/client"
	"strandline/broker/extension"
)

// FetchPartition is what a Fetch asks of one partition.
type FetchPartition struct {
	Partition int32
	Offset    int64
	BytesMax  int32
	// End, unless 0, is the offset at which the reader will stop. It keeps the broker from reading further ahead.
	End int64
}

// Fetch sends one sessionless Fetch request for partitions that have the same leader. On success it returns at least
// one partition response.
func Fetch(
	ctx context.Context, conn *client.Connection, t kadm.TopicDetail, isolation string, parts []FetchPartition,
) ([]kmsg.FetchResponseTopicPartition, error) {
	req := kmsg.NewFetchRequest()
	req.MinBytes, req.MaxWaitMillis = 1, 500
	if isolation == client.ReadCommitted {
		req.IsolationLevel = 1
	}
	req.Topics = []kmsg.FetchRequestTopic{{Topic: t.Topic, TopicID: t.ID}}
	for _, part := range parts {
		p := kmsg.NewFetchRequestTopicPartition()
		p.Partition = part.Partition
		p.FetchOffset = part.Offset
		p.PartitionMaxBytes = part.BytesMax
		setEnd(&p, part.End)
		req.Topics[0].Partitions = append(req.Topics[0].Partitions, p)
	}
	resp, err := req.RequestWith(ctx, conn.Broker(int(t.Partitions[parts[0].Partition].Leader)))
	if err != nil || len(resp.Topics) == 0 || len(resp.Topics[0].Partitions) == 0 {
		return nil, cmp.Or(err, client.ErrNoAnswer)
	}
	return resp.Topics[0].Partitions, nil
}

// setEnd sends FetchPartition.End.
func setEnd(p *kmsg.FetchRequestTopicPartition, end int64) {
	if end > 0 {
		p.UnknownTags.Set(extension.Tag, binary.BigEndian.AppendUint64(nil, uint64(end)))
	}
}
