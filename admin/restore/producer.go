package restore

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"strandline/admin/client"
	"strandline/broker/storage/recordbatch"
	"strandline/internal/chans"
	"strandline/internal/cluster"
)

// producer is an idempotent producer of whole batches. kgo's own would limit records by their size before compression,
// and obey an enable.idempotence=false in the caller's file.
type producer struct {
	conn    *client.Connection
	topic   string
	topicID kadm.TopicID
	id      cluster.ProducerID
	timeout time.Duration
}

// position is where a partition's next batch goes.
type position struct {
	partition int32
	offset    int64
	leader    *kgo.Broker // nil if it is unknown
}

// retry repeats a request until the timeout, unless a broker refuses it for good.
func (p *producer) retry(ctx context.Context, request func(context.Context) error) error {
	late := fmt.Errorf("the cluster took no write for %s (--timeout)", p.timeout)
	ctx, cancel := context.WithTimeoutCause(ctx, p.timeout, late)
	defer cancel()
	// kgo ignores a request's context during its handshake.
	defer context.AfterFunc(ctx, func() { p.conn.Abort(context.Cause(ctx)) })()
	for {
		err := request(ctx)
		if refusal, ok := errors.AsType[*kerr.Error](err); err == nil || (ok && !refusal.Retriable) {
			return err
		}
		if !chans.Sleep(ctx, client.RetryPause) {
			return fmt.Errorf("%w: %w", context.Cause(ctx), err)
		}
	}
}

// initID gets a new producer id, whose epoch is 0.
func (p *producer) initID(ctx context.Context) error {
	answer, err := kmsg.NewPtrInitProducerIDRequest().RequestWith(ctx, p.conn)
	if err != nil {
		return err
	}
	p.id = cluster.ProducerID(answer.ProducerID)
	return kerr.ErrorForCode(answer.ErrorCode)
}

// write appends a batch with acks=all, and requires that it follows the previous one directly (U2).
func (p *producer) write(ctx context.Context, at *position, batch recordbatch.Batch) error {
	batch.SetProducerID(p.id)
	var offset int64
	err := p.retry(ctx, func(ctx context.Context) (err error) {
		if at.leader == nil {
			at.leader, err = p.findLeader(ctx, at.partition)
		}
		if err == nil {
			offset, err = p.send(ctx, at, batch)
		}
		if err != nil {
			at.leader = nil
		}
		return err
	})
	if err != nil {
		return err
	}
	if offset != at.offset {
		return fmt.Errorf("a batch got offset %d in place of %d: another producer writes to %s, or it has lost records",
			offset, at.offset, p.topic)
	}
	at.offset += int64(batch.RecordCount())
	return nil
}

func (p *producer) findLeader(ctx context.Context, partition int32) (*kgo.Broker, error) {
	req := kmsg.NewPtrMetadataRequest()
	req.Topics = []kmsg.MetadataRequestTopic{{Topic: &p.topic}}
	req.AllowAutoTopicCreation = false
	answer, err := req.RequestWith(ctx, p.conn)
	if err != nil {
		return nil, err
	}
	for _, t := range answer.Topics {
		err = kerr.ErrorForCode(t.ErrorCode)
		for _, part := range t.Partitions {
			if part.Partition == partition && part.Leader >= 0 {
				return p.conn.Broker(int(part.Leader)), nil
			}
		}
	}
	return nil, cmp.Or(err, error(kerr.LeaderNotAvailable))
}

func (p *producer) send(ctx context.Context, at *position, batch recordbatch.Batch) (offset int64, _ error) {
	req := kmsg.NewPtrProduceRequest()
	req.Acks = -1
	req.Topics = []kmsg.ProduceRequestTopic{{
		Topic:      p.topic,
		TopicID:    p.topicID,
		Partitions: []kmsg.ProduceRequestTopicPartition{{Partition: at.partition, Records: batch}},
	}}
	answer, err := req.RequestWith(ctx, at.leader)
	if err != nil {
		return 0, err
	}
	if len(answer.Topics) != 1 || len(answer.Topics[0].Partitions) != 1 {
		return 0, errors.New("the broker's answer lacks the partition")
	}
	part := answer.Topics[0].Partitions[0]
	return part.BaseOffset, client.ResponseError(part.ErrorCode, part.ErrorMessage)
}
