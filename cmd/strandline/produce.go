package main

import (
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"os"
	"strings"
	"sync/atomic"
	"time"

	"github.com/spf13/cobra"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"

	"strandline/cmd/report"
)

const produceHelp = `Write each line of standard input as a record. Byte order marks and Windows line
ends are removed, and UTF-16 is converted to UTF-8; --raw turns that off. The
command fails if the broker acknowledges no record for --timeout. After a failure
it says up to which line the input is stored.

  strandline produce orders --key-separator '\t' < orders.tsv

A compacted topic accepts only records with a key. A record with a null value (a
tombstone) deletes its key:

  echo 'user-7=on'   | strandline produce settings --key-separator =
  echo 'user-7=NULL' | strandline produce settings --key-separator = --null-marker NULL`

type produceFlags struct {
	*clientFlags
	partition    int32
	keySeparator string
	nullMarker   string
	acks         string
	compression  string
	headerPairs  []string
	raw          bool

	headers     []kgo.RecordHeader // parsed from headerPairs
	unsplit     notedLines         // lines that lack --key-separator
	doubtful    notedLines         // lines with a NUL or a carriage return
	sent, acked atomic.Int64
	keyless     atomic.Int64 // the first line that was sent without a key, or 0
	ledger      ledger
}

func newProduce(c *clientFlags) *cobra.Command {
	p := &produceFlags{clientFlags: c}
	cmd := &cobra.Command{
		Use:   "produce TOPIC",
		Short: "Write each line of standard input as a record",
		Long:  produceHelp,
		Args:  exactArgs(1, "one topic name"),
		RunE: func(cmd *cobra.Command, args []string) error {
			return p.run(cmd.Context(), args[0], os.Stdin)
		},
	}
	c.add(cmd)
	f := cmd.Flags()
	f.Int32Var(&p.partition, "partition", -1, "write to this partition (-1: choose by key)")
	f.StringVar(&p.keySeparator, "key-separator", "", `split each line into key and value at the first occurrence of this text ('\t' is a tab)`)
	f.StringVar(&p.nullMarker, "null-marker", "", "send a key or value that equals this text as null")
	f.StringVar(&p.acks, "acks", "all", "acknowledgements to wait for: all, 1 or 0")
	f.StringVar(&p.compression, "compression", "none", "none, gzip, snappy, lz4 or zstd")
	f.StringArrayVarP(&p.headerPairs, "header", "H", nil, "add the header `KEY=VALUE` to every record; repeatable")
	f.BoolVar(&p.raw, "raw", false, `send the bytes before each \n unchanged`)
	completeWith(cmd, "acks", "all", "1", "0")
	completeWith(cmd, "compression", codecNames...)
	return cmd
}

var codecNames = []string{"none", "gzip", "snappy", "lz4", "zstd"}

var codecs = map[string]kgo.CompressionCodec{
	"none": kgo.NoCompression(), "gzip": kgo.GzipCompression(), "snappy": kgo.SnappyCompression(),
	"lz4": kgo.Lz4Compression(), "zstd": kgo.ZstdCompression(),
}

// options turns the flags into client options. The partitioner calls refuse if
// --partition does not exist.
func (p *produceFlags) options(refuse func(error)) ([]kgo.Opt, error) {
	if err := checkPartition(p.partition); err != nil {
		return nil, err
	}
	codec, ok := codecs[strings.ToLower(p.compression)]
	if !ok {
		return nil, usagef("--compression %s: want none, gzip, snappy, lz4 or zstd", p.compression)
	}
	opts := []kgo.Opt{
		kgo.ProducerBatchCompression(codec),
		kgo.UnknownTopicRetries(10), kgo.AllowAutoTopicCreation(), kgo.MaxBufferedBytes(2 * maxLineBytes),
		// The watchdog fires first, unless one partition is stuck while others advance.
		kgo.RecordDeliveryTimeout(p.timeout + time.Second),
	}
	switch strings.ToLower(p.acks) {
	case "all", "-1":
		opts = append(opts, kgo.RequiredAcks(kgo.AllISRAcks()))
	case "1":
		opts = append(opts, kgo.RequiredAcks(kgo.LeaderAck()), kgo.DisableIdempotentWrite())
	case "0":
		opts = append(opts, kgo.RequiredAcks(kgo.NoAck()), kgo.DisableIdempotentWrite())
	default:
		return nil, usagef("--acks %s: want all, 1 or 0", p.acks)
	}
	if p.partition >= 0 {
		opts = append(opts, kgo.RecordPartitioner(kgo.BasicConsistentPartitioner(func(topic string) func(*kgo.Record, int) int {
			return func(r *kgo.Record, n int) int {
				if int(r.Partition) >= n {
					refuse(kafkaErrorf(kerr.UnknownTopicOrPartition, "topic %s has %s, and so no partition %d", topic, counted(int64(n), "partition"), r.Partition))
				}
				return int(r.Partition)
			}
		})))
	}
	return opts, nil
}

// parseRecordFlags validates --key-separator and --header.
func (p *produceFlags) parseRecordFlags() error {
	if p.keySeparator = unescape(p.keySeparator); strings.Contains(p.keySeparator, "\n") {
		return usagef("--key-separator cannot contain a line end, because each line is one record")
	}
	for _, pair := range p.headerPairs {
		key, value, ok := strings.Cut(pair, "=")
		if !ok || key == "" {
			return usagef("--header %s: want KEY=VALUE", shellWord(pair))
		}
		p.headers = append(p.headers, kgo.RecordHeader{Key: key, Value: []byte(value)})
	}
	return nil
}

func (p *produceFlags) run(ctx context.Context, topic string, in *os.File) (err error) {
	ctx, fail := context.WithCancelCause(ctx)
	defer fail(nil)
	opts, err := p.options(fail)
	if err := cmp.Or(err, p.parseRecordFlags()); err != nil {
		return err
	}
	defer func() {
		if err != nil && p.sent.Load() > 0 {
			p.notef("%s", p.resumePoint())
		}
		p.summarize()
	}()
	limits, err := p.askLimits(ctx, topic)
	if err != nil {
		return err
	}
	opts = append(opts, kgo.ProducerBatchMaxBytes(int32(limits.clientBytes())))
	ctx, conn, err := p.connect(ctx, opts...)
	if err != nil {
		return err
	}
	defer conn.close()
	bar := inputProgress(in)
	defer bar.stop()
	p.stderr = bar
	dog := p.newWatchdog(conn, topic, limits.exists)
	go dog.run(ctx, conn.abort)
	acknowledged := func(r *kgo.Record, err error) {
		if err != nil {
			fail(&lineError{err, lineOf(r)})
			return
		}
		p.ledger.remove(lineOf(r))
		dog.moved.Store(true)
		p.acked.Add(1)
		bar.add(1, 0)
	}
	// A read of standard input cannot be interrupted, so it runs in a goroutine that
	// a failure or a signal leaves behind.
	finished := make(chan error, 1)
	go func() {
		pace := pacer{topicLimits: limits}
		err := p.lines(ctx, topic, meteredReader{in, bar}, func(r *kgo.Record) {
			if pace.flushBefore(r) && (conn.Flush(ctx) != nil || ctx.Err() != nil) {
				return
			}
			line := lineOf(r)
			if r.Key == nil && p.keyless.Load() == 0 {
				p.keyless.Store(int64(line.number))
			}
			p.ledger.add(line)
			p.sent.Add(1)
			conn.Produce(ctx, r, acknowledged)
		})
		finished <- errors.Join(err, conn.Flush(ctx))
	}()
	select {
	case err = <-finished:
	case <-ctx.Done():
	}
	if errors.Is(context.Cause(ctx), kgo.ErrRecordTimeout) {
		return dog.timedOut()
	}
	return cmp.Or(conn.failure(), p.withRemedy(topic, limits, context.Cause(ctx)), err)
}

func (p *produceFlags) newWatchdog(conn *connection, topic string, exists bool) *watchdog {
	return &watchdog{
		clientFlags: p.clientFlags, what: fmt.Sprintf("%s to acknowledge records of %s", p.bootstrap, topic),
		waiting: func() bool { return p.sent.Load() > p.acked.Load() },
		inquire: func(ctx context.Context) { p.noteFullDisk(ctx, conn) },
		cause: func() string {
			switch err := conn.unreachable(); {
			case err != nil:
				return explain(err)
			case exists && p.hasAlternatives():
				return "a leader hangs, or too few replicas are in sync; see `strandline cluster status`"
			case !exists && p.acked.Load() == 0:
				return "the topic did not exist at the start; try `strandline topic create " + topic + "`"
			}
			return "the broker hangs or cannot write; check its log and its free disk space"
		},
	}
}

// noteFullDisk names a full log directory, if the cluster's status shows one. The
// client library retries a refused write without passing on the broker's reason.
func (p *produceFlags) noteFullDisk(ctx context.Context, conn *connection) {
	var status report.Cluster
	if page, err := conn.firstPage(ctx, report.ClusterPath); err == nil && json.Unmarshal(page.Body, &status) == nil {
		if note := fullDisk(&status); note != "" && ctx.Err() == nil {
			p.notef("%s", note)
		}
	}
}

// resumePoint says how much of the input a failed run has stored.
func (p *produceFlags) resumePoint() string {
	switch n := p.ledger.firstMissing(); {
	case n == 1:
		return "line 1 was not acknowledged; later lines may be stored"
	case p.acks == "0":
		return fmt.Sprintf("all lines before line %d were sent; with --acks 0, none is sure to be stored", n)
	default:
		return fmt.Sprintf("all lines before line %d are stored; later ones may be too", n)
	}
}

// summarize prints the closing lines. Scripts rely on the wording of the last one.
func (p *produceFlags) summarize() {
	if n := p.unsplit.count.Load(); n > 0 {
		p.notef("warning: %s without the separator %q got no key; the first is %s", counted(n, "line"), p.keySeparator, *p.unsplit.first.Load())
	}
	if n := p.doubtful.count.Load(); n > 0 {
		p.notef("warning: %s had a NUL or a carriage return inside; check the input's encoding and line ends, or give --raw; the first is %s", counted(n, "line"), *p.doubtful.first.Load())
	}
	fmt.Fprintln(p.stderr, "produced", counted(p.acked.Load(), "record"))
}

// withRemedy adds advice to the error of a record.
func (p *produceFlags) withRemedy(topic string, limits topicLimits, cause error) error {
	large := "a batch"
	if failed, ok := errors.AsType[*lineError](cause); ok {
		large = fmt.Sprintf("line %d", failed.line.number)
		if !limits.mayRefuse(&failed.line.record) {
			large = "the batch that begins with " + large
		}
	}
	switch {
	case errors.Is(cause, kerr.MessageTooLarge):
		return kafkaErrorf(kerr.MessageTooLarge, "%s is larger than the topic takes; `strandline topic alter %s --config max.message.bytes=N` raises that", large, topic)
	case errors.Is(cause, kerr.RecordListTooLarge):
		return kafkaErrorf(kerr.RecordListTooLarge, "%s is larger than a segment of the topic; `strandline topic alter %s --config segment.bytes=N` raises that", large, topic)
	case errors.Is(cause, kerr.InvalidRecord) && p.keyless.Load() > 0:
		return kafkaErrorf(kerr.InvalidRecord, "line %d has no key, and a compacted topic takes no record without one; --key-separator splits each line into key and value", p.keyless.Load())
	case errors.Is(cause, kerr.UnknownTopicOrPartition) && p.partition < 0:
		return topicError(topic, cause)
	case cause != nil && errors.As(cause, new(*kerr.Error)):
		return cause
	case cause != nil:
		return fmt.Errorf("producing to %s: %w", topic, cause)
	}
	return nil
}
