package consume

import (
	"cmp"
	"context"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"

	"strandline/admin/client"
	ops "strandline/admin/consume"
	"strandline/admin/output"
)

// trimTrailingAbortedRecords shortens each span so that it does not end with aborted records. The client library skips
// those silently, and an open transaction can hide their abort marker, so a bounded read would never reach the span's
// end.
func (f *consumeFlags) trimTrailingAbortedRecords(ctx context.Context, topic string, spans map[int32]offsetSpan) error {
	if f.isolation != client.ReadCommitted || (!f.exitAtEnd && f.last == 0) {
		return nil
	}
	return f.WithConn(ctx, func(ctx context.Context, conn *client.Connection) error {
		topics, topicErr := conn.Admin().ListTopicsWithInternal(ctx, topic)
		watermarks, err := conn.Admin().ListEndOffsets(ctx, topic)
		if err := cmp.Or(topicErr, err); err != nil {
			return err
		}
		var held []int32
		for p, s := range spans {
			if s.end == watermarks[topic][p].Offset {
				continue // no transaction is open
			}
			held = append(held, p)
			if s.end, err = findReadCommittedEndOffset(ctx, conn, topics[topic], p, s); err != nil {
				return client.TopicError(topic, err)
			}
			spans[p] = s
		}
		if len(held) > 0 && f.exitAtEnd {
			f.Notef("note: an open transaction holds back later records in %s of %s; see `strandline topic describe %[2]s`",
				output.Pluralize(int64(len(held)), "partition"), topic)
		}
		return nil
	})
}

// findReadCommittedEndOffset returns the offset after the span's last transaction marker or committed record. It
// searches backwards from the end of the span, in offset ranges of increasing size.
func findReadCommittedEndOffset(
	ctx context.Context, conn *client.Connection, t kadm.TopicDetail, partition int32, s offsetSpan,
) (int64, error) {
	for size := int64(1); s.from < s.end; size *= 4 {
		from := max(s.from, s.end-size)
		end := from
		for at := from; at < s.end; {
			fetched, next := fetchOnce(ctx, conn, t, partition, at, client.ReadCommitted)
			at = next
			if fetched.Err != nil {
				return 0, fetched.Err
			}
			for _, r := range fetched.Records {
				if r.Offset < s.end {
					end = r.Offset + 1
				}
			}
		}
		s.end = end
		if end > from {
			break
		}
	}
	return s.end, nil
}

// fetchOnce sends one Fetch, and also returns the offset for the next one.
func fetchOnce(
	ctx context.Context, conn *client.Connection, t kadm.TopicDetail, partition int32, offset int64, isolation string,
) (kgo.FetchPartition, int64) {
	opts := kgo.ProcessFetchPartitionOpts{KeepControlRecords: true, Offset: offset, Topic: t.Topic, Partition: partition}
	if isolation == client.ReadCommitted {
		opts.IsolationLevel = kgo.ReadCommitted()
	}
	answers, err := ops.Fetch(ctx, conn, t, isolation,
		[]ops.FetchPartition{{Partition: partition, Offset: offset, BytesMax: 1 << 20}})
	if err != nil {
		return kgo.FetchPartition{Err: err}, offset
	}
	return kgo.ProcessFetchPartition(opts, &answers[0], kgo.DefaultDecompressor(), nil)
}
