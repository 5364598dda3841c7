package queuecoord

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"strconv"
	"strings"
	"time"

	"strandline/broker/group"
	"strandline/broker/partition"
	"strandline/broker/storage/recordbatch"
	"strandline/internal/backoff"
	"strandline/internal/cluster"
	"strandline/metadata/image"
	"strandline/metadata/request"
)

const (
	// enableKey is the topic setting that allows dead letters.
	enableKey = "errors.deadletterqueue.group.enable"
	// lettersBytes is the size at which a batch of dead letters is sent.
	lettersBytes = 512 << 10
	// letterBytesMax bounds one dead letter, which must fit a frame.
	letterBytesMax = bytesMax / 4
	// recordBytes is more than a record or a header needs besides its content.
	recordBytes = 32
	// The pause before another try doubles between these. A new image ends it.
	letterPauseMin = 20 * time.Millisecond
	letterPauseMax = 5 * time.Second
)

// startBurial starts to write dead letters if some are due, with o.mu held.
func (o *owner) startBurial() {
	if !o.burying && len(o.dying) > 0 {
		o.burying = o.q.spawn(o.bury)
	}
}

// bury writes the dead letters of the runs that are saved as dying (V5).
func (o *owner) bury() {
	for failures := 0; ; {
		img, changed := o.q.image()
		o.mu.Lock()
		state, runs := o.state, o.state.StillDying(o.dying)
		if len(runs) == 0 || o.ctx.Err() != nil {
			o.burying, o.stuck = false, nil
			o.mu.Unlock()
			return
		}
		o.mu.Unlock()
		end, settings := runs[len(runs)-1].Last+1, o.q.Settings(o.key.Group)
		var err error
		if settings.DeadLetterTopic != "" {
			end, err = o.writeLetters(img, settings, runs)
		}
		o.mu.Lock()
		if o.stuck = err; err == nil && state == o.state {
			for _, r := range runs {
				state.Bury(r.First, min(r.Last+1, end), settings.DeadLetterTopic != "")
			}
			o.settle()
		}
		o.mu.Unlock()
		if err == nil {
			failures = 0
			continue
		}
		wait := backoff.Pause(failures, letterPauseMin, letterPauseMax)
		if failures++; wait == letterPauseMax && failures%60 == 10 {
			o.q.cfg.Logger.Warn("a share group's dead letters cannot be written; they wait until that works",
				"group", o.key.Group, "topic", settings.DeadLetterTopic, "reason", err)
		}
		pause(o.ctx, changed, wait)
	}
}

// target returns the topic for a group's dead letters. Its name and its setting stand in for ACLs.
func (q *Queues) target(ctx context.Context, img *image.Image, s group.ShareSettings) (*image.Topic, error) {
	t, ok := img.Topic(s.DeadLetterTopic)
	switch {
	case strings.HasPrefix(s.DeadLetterTopic, "__") || !strings.HasPrefix(s.DeadLetterTopic, s.DeadLetterPrefix):
		return nil, fmt.Errorf("the name of topic %s must begin with %q (errors.deadletterqueue.topic.name.prefix), and not with \"__\"", s.DeadLetterTopic, s.DeadLetterPrefix)
	case !ok && s.DeadLetterAutoCreate:
		res, err := q.cfg.Submit(ctx, request.CreateTopics{Topics: []request.NewTopic{{
			Name: s.DeadLetterTopic, Partitions: -1, Replication: -1, Configs: map[string]string{enableKey: "true", "message.timestamp.type": "CreateTime"},
		}}})
		if created, ok := res.(request.CreateTopicsResult); ok && len(created.Topics) == 1 {
			err = created.Topics[0].Err
		}
		return nil, fmt.Errorf("creating topic %s: %w", s.DeadLetterTopic, cmp.Or(err, errors.New("it is not ready yet")))
	case !ok:
		return nil, fmt.Errorf("topic %s does not exist; create it with %s=true", s.DeadLetterTopic, enableKey)
	case !q.cfg.TopicSettings(img, t).DeadLetters:
		return nil, fmt.Errorf("topic %s needs %s=true", t.Name, enableKey)
	}
	return t, nil
}

// writeLetters appends one batch, and returns the offset below which the runs have their letters.
func (o *owner) writeLetters(img *image.Image, s group.ShareSettings, runs []group.Run) (cluster.Offset, error) {
	ctx, cancel := context.WithTimeout(o.ctx, remoteMax)
	defer cancel()
	target, err := o.q.target(ctx, img, s)
	if err != nil {
		return 0, err
	}
	topic, ok := img.TopicByID(o.key.Topic)
	if !ok {
		return 0, partition.ErrNotLeader
	}
	limits := o.q.cfg.TopicSettings(img, target)
	l := letters{
		o: o, topic: topic.Name, copies: s.DeadLetterCopy, batch: recordbatch.NewBuilder(recordbatch.Options{}),
		bytesMax: int(min(int64(limits.MaxMessageBytes), int64(limits.SegmentBytes), letterBytesMax)),
	}
	end, err := l.fill(ctx, runs)
	if err != nil {
		return 0, fmt.Errorf("reading the record at offset %d: %w", end, err)
	}
	to := cluster.TopicPartition{Topic: target.ID, Partition: o.key.Partition % int32(len(target.Partitions))}
	if err := o.q.begin(to, call{kind: kindAppend, key: keyOf("", to), bytes: l.batch.Build()}).Wait(ctx); err != nil {
		return 0, fmt.Errorf("appending to partition %d of topic %s: %w", to.Partition, target.Name, err)
	}
	return end, nil
}

// letters builds one batch of dead letters.
type letters struct {
	o        *owner
	topic    string
	copies   bool
	bytesMax int
	batch    *recordbatch.Builder
	decoder  recordbatch.Decoder
	// records has what is left of the source's batch that ends at read.
	records []recordbatch.Record
	read    cluster.Offset
}

// fill adds letters until the batch is full, and returns the offset after the last one.
func (l *letters) fill(ctx context.Context, runs []group.Run) (at cluster.Offset, _ error) {
	for _, r := range runs {
		for at = r.First; at <= r.Last; at++ {
			source, err := l.source(ctx, at)
			if err != nil {
				return at, err
			}
			headers, size := l.headers(r, at), recordBytes
			for _, h := range headers {
				size += len(h.Key) + len(h.Value) + recordBytes/4
			}
			if content := len(source.Key) + len(source.Value); recordbatch.HeaderBytes+size+content <= l.bytesMax {
				size += content
			} else {
				source = recordbatch.Record{}
			}
			if l.batch.Count() > 0 && l.batch.UncompressedBytes()+size > min(l.bytesMax, lettersBytes) {
				return at, nil
			}
			l.batch.Add(time.Now().UnixMilli(), source.Key, source.Value, headers...)
		}
	}
	return at, nil
}

func (l *letters) headers(r group.Run, at cluster.Offset) (headers []recordbatch.Header) {
	cause := "Offset rejected by client."
	if r.State == group.RunExhausted {
		cause = "Offset delivery count exceeded the threshold."
	}
	for _, h := range [...][2]string{
		{"topic", l.topic},
		{"partition", strconv.Itoa(int(l.o.key.Partition))},
		{"offset", strconv.FormatInt(int64(at), 10)},
		{"group", l.o.key.Group},
		{"delivery.count", strconv.Itoa(int(r.Deliveries))},
		{"message", cause},
	} {
		headers = append(headers, recordbatch.Header{Key: "__dlq.errors." + h[0], Value: []byte(h[1])})
	}
	return headers
}

// source returns the record to copy. It is empty if the record is gone or cannot be decoded.
func (l *letters) source(ctx context.Context, at cluster.Offset) (recordbatch.Record, error) {
	if l.copies && at >= l.read {
		if err := l.decode(ctx, at); err != nil && !errors.Is(err, partition.ErrOffsetOutOfRange) {
			return recordbatch.Record{}, err
		}
	}
	i, found := slices.BinarySearchFunc(l.records, at, func(r recordbatch.Record, o cluster.Offset) int { return int(r.Offset - o) })
	if !found {
		return recordbatch.Record{}, nil
	}
	return l.records[i], nil
}

// decode reads the batch that holds an offset.
func (l *letters) decode(ctx context.Context, at cluster.Offset) error {
	p, err := l.o.q.readPage(ctx, l.o.replica, readRequest(at, 1, false))
	if err != nil {
		return err
	}
	defer p.release()
	if l.records, l.read = nil, p.End; len(p.batches) == 0 {
		return nil
	}
	batch := make(recordbatch.Batch, p.batches[0].bytes)
	if err := p.readAt(batch, p.batches[0].at); err != nil {
		return err
	}
	l.read = p.batches[0].End
	for record, err := range l.decoder.Records(batch) {
		if err == nil && record.Offset >= at {
			l.records = append(l.records, record)
		}
	}
	return nil
}

// appendLetters appends a batch as a producer with acks=all would.
func (q *Queues) appendLetters(ctx context.Context, tp cluster.TopicPartition, batch []byte) error {
	replica, err := q.cfg.Replica(tp)
	if err != nil {
		return err
	}
	if !q.cfg.Leads(tp) {
		return partition.ErrNotLeader
	}
	_, ack, err := replica.Append(partition.AppendRequest{Records: batch, CurrentLeaderEpoch: cluster.NoLeaderEpoch, RequiredAcks: -1, Origin: partition.FromClient})
	if err != nil {
		return err
	}
	if replica.Traffic().In.Add(int64(len(batch))); ack == nil {
		return nil
	}
	select {
	case <-ack.Done():
		return ack.Err()
	case <-ctx.Done():
		return ctx.Err()
	}
}
