package bench

import (
	"cmp"
	"context"
	"crypto/rand"
	"errors"
	"fmt"
	"strings"
	"sync"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"

	"strandline/admin/client"
	"strandline/admin/output"
	"strandline/admin/produce"
	"strandline/admin/topic"
	"strandline/internal/chans"
	"strandline/internal/cluster"
)

// TopicPrefix begins the name of the topic, unless the user gives one.
const TopicPrefix = "strandline-bench-"

// pollInterval is how often a run reports its progress, and looks for a stall or a new leader.
const pollInterval = 100 * time.Millisecond

// discardTimeout bounds the wait for DeleteRecords, which a stopped replica can hold up.
const discardTimeout = 5 * time.Second

// Progress begins the display of a phase that moves up to totalBytes.
type Progress func(totalBytes int64) (show func(records, bytes int64), stop func())

// run is one measurement.
type run struct {
	Load
	flags    *client.Flags
	progress Progress
	result   Result
}

// Run measures a cluster, and deletes its topic even if ctx has ended. Once a record has been acknowledged, it returns
// the figures so far beside any error.
func Run(ctx context.Context, c *client.Flags, l Load, progress Progress) (*Result, error) {
	producerOptions, err := produce.Options(c, -1, "all", l.Compression, nil)
	if err = cmp.Or(l.validate(), err); err != nil {
		return nil, err
	}
	r := &run{Load: l, flags: c, progress: progress}
	r.Topic = cmp.Or(l.Topic, TopicPrefix+strings.ToLower(rand.Text()[:10]))
	created, err := r.createTopic(ctx)
	if err != nil {
		return nil, r.explainDenial(err, "Create")
	}
	r.result = Result{
		Topic:       r.Topic,
		Partitions:  l.Partitions,
		RecordBytes: l.RecordBytes,
		Compression: strings.ToLower(l.Compression),
		Rate:        l.Rate,
	}
	if path := created.Configs["write.path"]; path.MaybeValue() == "bucket" {
		c.Notef(
			"a client cannot see whether its batches go through the bucket or directly; `%s` shows that",
			c.Command("tier status"),
		)
	}
	w, err := r.writeAndRead(ctx, append(producerOptions, batchLimit(l, created)))
	if err == nil && l.Replay {
		err = r.replay(ctx, w)
	}
	if err != nil && ctx.Err() != nil {
		err = errors.New("interrupted")
	} else if isUnknownTopic(err) {
		err = fmt.Errorf("topic %s may have been deleted during the run: %w", r.Topic, err)
	}
	err = errors.Join(err, r.deleteTopic(context.WithoutCancel(ctx), created.ID))
	if r.result.Write.Records == 0 {
		return nil, err
	}
	return &r.result, err
}

func (r *run) createTopic(ctx context.Context) (created kadm.CreateTopicResponse, _ error) {
	switch _, err := r.flags.FindTopic(ctx, r.Topic); {
	case err == nil:
		return created, client.KafkaErrorf(kerr.TopicAlreadyExists,
			"topic %s already exists; bench deletes its topic, so give --topic a new name", output.SafeName(r.Topic))
	case !errors.Is(err, kerr.UnknownTopicOrPartition):
		return created, err
	}
	// After an interrupted request, it would be unknown whether there is a topic to delete.
	ctx = context.WithoutCancel(ctx)
	created, err := topic.Create(ctx, r.flags, r.Topic, r.Partitions, r.ReplicationFactor, r.topicConfigs())
	switch {
	case err == nil:
	case errors.Is(err, kerr.PolicyViolation):
		err = fmt.Errorf(
			"the cluster's policy refuses the topic; change --topic, --partitions or --replication-factor: %w",
			err,
		)
	case errors.Is(err, kerr.InvalidConfig) && r.Replay:
		err = fmt.Errorf("create a tiered topic for --replay: %w", err)
	case errors.Is(err, kerr.RequestTimedOut), errors.Is(err, kerr.TopicAlreadyExists), !errors.As(err, new(*kerr.Error)):
		r.flags.Notef("the request may have created the empty topic %s", r.Topic)
	}
	return created, err
}

func (r *run) deleteTopic(ctx context.Context, id kadm.TopicID) error {
	// If this fails, the topic's deletion still removes the records.
	_ = r.discardRecords(ctx, id)
	_, err := topic.Delete(ctx, r.flags, r.Topic, topic.DeleteOptions{ID: id})
	if err == nil || isUnknownTopic(err) { // as after a lost response
		return nil
	}
	return &client.ExplainedError{
		Err: fmt.Errorf(
			"topic %s could not be deleted: %s. Its records expire by its retention.ms; remove it with `%s`",
			r.Topic,
			strings.TrimSuffix(client.DescribeError(r.explainDenial(err, "Delete")), "."),
			r.flags.Command("topic delete "+r.Topic),
		),
	}
}

// discardRecords empties the topic. With a recovery window, its deletion would otherwise upload the records first. The
// store would then keep them for the whole window, and `doctor` would warn of the uncompressed upload.
func (r *run) discardRecords(ctx context.Context, id kadm.TopicID) error {
	ctx, cancel := context.WithTimeout(ctx, discardTimeout)
	defer cancel()
	return r.flags.WithAdmin(ctx, func(ctx context.Context, adm *kadm.Client) error {
		// DeleteRecords takes only a name, which may belong to someone else's topic by now.
		t, err := r.describeTopic(ctx, adm)
		if err != nil || t.ID != id {
			return err
		}
		var ends kadm.Offsets
		for p := range t.Partitions {
			ends.AddOffset(r.Topic, p, int64(cluster.NoOffset), -1) // stands for the high watermark
		}
		_, err = adm.DeleteRecords(ctx, ends)
		return err
	})
}

func (r *run) describeTopic(ctx context.Context, adm *kadm.Client) (kadm.TopicDetail, error) {
	topics, err := adm.ListTopics(ctx, r.Topic)
	if err != nil {
		return kadm.TopicDetail{}, err
	}
	return client.TopicByName(topics, r.Topic)
}

// countReplicas asks the metadata, because CreateTopics tells the number only to a caller with DescribeConfigs.
func (r *run) countReplicas(ctx context.Context, adm *kadm.Client) error {
	t, err := r.describeTopic(ctx, adm)
	r.result.ReplicationFactor = int16(t.Partitions.NumReplicas())
	return err
}

func isUnknownTopic(err error) bool {
	return errors.Is(err, kerr.UnknownTopicOrPartition) || errors.Is(err, kerr.UnknownTopicID)
}

// explainDenial names the missing right, if the topic's ACLs have caused an error.
func (r *run) explainDenial(err error, right string) error {
	if !errors.Is(err, kerr.TopicAuthorizationFailed) {
		return err
	}
	return client.KafkaErrorf(kerr.TopicAuthorizationFailed,
		"you lack %s on topic %s; bench needs Create, Write, Read and Delete there", right, output.SafeName(r.Topic))
}

// writeAndRead runs the load with a consumer beside it.
func (r *run) writeAndRead(ctx context.Context, producerOptions []kgo.Opt) (*written, error) {
	if _, err := r.listOffsets(ctx, (*kadm.Client).ListEndOffsets); err != nil { // waits for all leaders
		return nil, err
	}
	if err := r.askUntilLed(ctx, r.countReplicas); err != nil {
		return nil, err
	}
	ctx, reader, err := r.newReader(ctx, client.AllowZoneRouting())
	if err != nil {
		return nil, err
	}
	defer reader.conn.Shutdown()
	reader.assign()
	ctx, writer, err := r.newWriter(ctx, producerOptions)
	if err != nil {
		return nil, err
	}
	defer writer.conn.Shutdown()
	ctx, fail := context.WithCancelCause(ctx)
	defer fail(nil)

	cpuIsBusy := watchCPU()
	start := time.Now()
	var writing sync.WaitGroup
	writing.Go(func() {
		w := &written{acknowledged: writer.write(ctx, start, fail)}
		var err error
		if w.ends, err = r.listOffsets(ctx, (*kadm.Client).ListEndOffsets); err != nil {
			fail(err)
			return
		}
		reader.until.Store(w)
	})
	stopWatching := r.watch(
		ctx,
		fail,
		r.plannedBytes(),
		flow{"acknowledged", "cluster status", writer.meter.records, writer.sent.Load},
		flow{
			"delivered",
			"cluster status",
			reader.arrived.Load,
			func() int64 { return max(writer.meter.records(), reader.expected()) },
		},
	)
	err = reader.read(ctx, start)
	ended := time.Since(start)
	fail(err)
	writing.Wait()
	stopWatching()

	r.result.Write = writer.meter.figures(r.Load, writer.sent.Load(), ended)
	deliverable := writer.sent.Load() - reader.checker.faults.Missing
	r.result.Read = Reading{reader.meter.figures(r.Load, deliverable, ended), reader.checker.faults}
	r.result.StoppedAtMaxBytes = writer.stoppedAtMaxBytes
	r.result.CPULimited = cpuIsBusy() || writer.wasTheLimit()
	err = cmp.Or(err, reader.checker.faults.err("consumer"))
	r.result.Verified = err == nil
	return reader.until.Load(), err
}

// offsetsCall is one of kadm's methods that list offsets.
type offsetsCall func(*kadm.Client, context.Context, ...string) (kadm.ListedOffsets, error)

// listOffsets returns an offset of each partition.
func (r *run) listOffsets(ctx context.Context, list offsetsCall) ([]int64, error) {
	offsets := make([]int64, r.Partitions)
	err := r.askUntilLed(ctx, func(ctx context.Context, adm *kadm.Client) error {
		listed, err := list(adm, ctx, r.Topic)
		if err = cmp.Or(err, listed.Error()); err != nil {
			return client.FirstBrokerError(err)
		}
		for p := range r.Partitions {
			o, err := client.ListedOffset(listed, r.Topic, p)
			if err != nil {
				return err
			}
			offsets[p] = o.Offset
		}
		return nil
	})
	return offsets, err
}

// askUntilLed repeats a question for up to --timeout, while the topic is unknown or a partition has no leader.
func (r *run) askUntilLed(ctx context.Context, ask func(context.Context, *kadm.Client) error) error {
	for began := time.Now(); ctx.Err() == nil; chans.Sleep(ctx, pollInterval) {
		err := r.flags.WithAdmin(ctx, ask)
		passes := kerr.IsRetriable(err) || client.ConnectionLost(err)
		if !passes || time.Since(began) > r.flags.Timeout {
			return r.explainDenial(err, "Write and Read")
		}
	}
	return context.Cause(ctx)
}
