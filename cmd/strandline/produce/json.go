package produce

import (
	"context"
	"errors"
	"fmt"
	"io"
	"time"

	"github.com/spf13/cobra"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"

	"strandline/admin/client"
	"strandline/admin/consume"
	"strandline/admin/output"
	ops "strandline/admin/produce"
	"strandline/admin/usage"
)

// The values of --input.
const (
	textInput = "text"
	jsonInput = "json"
)

// jsonBytesPerByteMax is how much longer JSON can be than the record that it holds: a control character takes six
// bytes.
const jsonBytesPerByteMax = 6

// checkInputFlag validates --input, and refuses the flags that would change what JSON records say themselves.
func (p *produceFlags) checkInputFlag(cmd *cobra.Command) error {
	if p.input == textInput {
		return nil
	}
	if p.input != jsonInput {
		return usage.Errorf("--input %s: want text or json", output.ShellQuote(p.input))
	}
	for _, flag := range []string{
		"partition", "key-separator", "null-marker", "header", "raw", "whole", "schema", "key-schema", "message",
		"key-message",
	} {
		if cmd.Flag(flag).Changed {
			return usage.Errorf(
				"--input json takes each record as the input has it; leave out --%s, and change records with a tool such as jq",
				flag)
		}
	}
	return nil
}

// jsonOptions makes the client keep the records' partitions and timestamps. The partitioner calls refuse for a missing
// partition.
func (p *produceFlags) jsonOptions(refuse func(error)) []kgo.Opt {
	return []kgo.Opt{
		// The client library counts this timeout from a record's timestamp, so old records would fail at once. The watchdog
		// remains.
		kgo.RecordDeliveryTimeout(0),
		kgo.RecordPartitioner(jsonPartitioner{flags: p, refuse: refuse}),
	}
}

// jsonPartitioner keeps a record's partition. It places a record without one as the lines of text input are placed.
type jsonPartitioner struct {
	kgo.TopicBackupPartitioner // the client library's default; ForTopic sets it

	flags  *produceFlags
	refuse func(error)
}

func (j jsonPartitioner) ForTopic(topic string) kgo.TopicPartitioner {
	usual := kgo.UniformBytesPartitioner(64<<10, true, true, nil)
	j.TopicBackupPartitioner = usual.ForTopic(topic).(kgo.TopicBackupPartitioner)
	return j
}

func (j jsonPartitioner) RequiresConsistency(r *kgo.Record) bool {
	return r.Partition >= 0 || j.TopicBackupPartitioner.RequiresConsistency(r)
}

func (j jsonPartitioner) PartitionByBackup(r *kgo.Record, n int, backup kgo.TopicBackupIter) int {
	if r.Partition < 0 {
		return j.TopicBackupPartitioner.PartitionByBackup(r, n, backup)
	}
	j.flags.partitionCount.Store(int64(n))
	if err := j.flags.checkPartition(r); err != nil {
		j.refuse(err)
	}
	return int(r.Partition)
}

// checkPartition returns an error if the topic is known to lack the record's partition.
func (p *produceFlags) checkPartition(r *kgo.Record) error {
	n := p.partitionCount.Load()
	if n == 0 || int64(r.Partition) < n {
		return nil
	}
	return client.KafkaErrorf(kerr.UnknownTopicOrPartition,
		"line %d is for partition %d, but topic %s has %s; `strandline topic alter %[3]s --partitions N` adds more",
		lineOf(r).number, r.Partition, r.Topic, output.Pluralize(n, "partition"))
}

// sendJSON calls send with a record for each JSON object, until the input or ctx ends.
func (p *produceFlags) sendJSON(
	ctx context.Context, topic string, limits ops.TopicLimits, in io.Reader, send func(*kgo.Record),
) error {
	objects := newJSONReader(in, max(client.MaxLineBytes, jsonBytesPerByteMax*limits.ClientBatchLimit()))
	warned := false
	for ctx.Err() == nil {
		r, err := nextRecord(ctx, topic, objects)
		if errors.Is(err, io.EOF) {
			return nil
		}
		if err == nil {
			err = p.checkPartition(r)
		}
		if err != nil {
			p.unacked.stopAt(objects.first)
			return err
		}
		if warning := limits.TimestampWarning(r, time.Now()); warning != "" && !warned {
			p.Notef("warning: line %d: %s", objects.first, warning)
			warned = true
		}
		send(r)
	}
	return nil
}

func nextRecord(ctx context.Context, topic string, objects *jsonReader) (*kgo.Record, error) {
	text, err := objects.next()
	line := &inputLine{Context: ctx, number: objects.first, more: objects.last - objects.first}
	if err == nil {
		line.record, err = consume.ParseJSONRecord(text)
	}
	if err != nil {
		return nil, fmt.Errorf("line %d: %w", line.number, err)
	}
	line.record.Topic, line.record.Context = topic, line
	return &line.record, nil
}
