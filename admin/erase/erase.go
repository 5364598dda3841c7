package erase

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"net/url"
	"slices"
	"strings"
	"time"

	"strandline/admin/client"
	"strandline/admin/report"
	ops "strandline/admin/topic"
	"strandline/internal/chans"
	"strandline/internal/cluster"
	"strandline/tiering/erasure"
	"strandline/tiering/flush"
)

// recordsPerStep bounds a request.
const recordsPerStep = 100_000

// Request names the records to erase.
type Request struct {
	Topic string
	// Records may be in any order. Those that are gone already are skipped.
	Records []report.RecordID
	// Force allows the erasure of a partition's last record.
	Force bool
	// Limited says that --timeout also bounds the wait for the proof.
	Limited bool
}

// Proof says that neither the store nor any broker has the records' bytes.
type Proof struct {
	At time.Time
	// Records counts what this run is known to have removed, and Bytes is the size of the objects that it has written.
	Records, Bytes int64
}

type eraser struct {
	*client.Flags
	topic          string
	id             cluster.TopicID
	records, bytes int64
}

// Run erases the records and waits for the proof. After an error, some may be erased; the same call completes that.
func Run(ctx context.Context, c *client.Flags, r Request) (Proof, error) {
	e := &eraser{Flags: c, topic: r.Topic}
	t, err := e.check(ctx, true)
	if err != nil {
		return Proof{}, err
	}
	records := slices.SortedFunc(slices.Values(r.Records), func(a, b report.RecordID) int {
		return cmp.Or(cmp.Compare(a.Partition, b.Partition), cmp.Compare(a.Offset, b.Offset))
	})
	for _, id := range records {
		if id.Offset+1 == t.Partitions[id.Partition].LogEndOffset && !r.Force {
			return Proof{}, fmt.Errorf(
				"offset %d is the last of partition %d; write another record, or give --force",
				id.Offset,
				id.Partition,
			)
		}
	}
	if err := e.run(ctx, records, len(t.Partitions), r.Limited); err != nil {
		return Proof{}, err
	}
	return Proof{At: time.Now(), Records: e.records, Bytes: e.bytes}, nil
}

func (e *eraser) flush(ctx context.Context, topic string) error {
	path := flush.Path + "?" + url.Values{"run": {cluster.NewUUID().String()}, "topic": {topic}}.Encode()
	for began := time.Now(); ; {
		var p flush.Progress
		err := e.WithConn(ctx, func(ctx context.Context, conn *client.Connection) error {
			return conn.RequestAction(ctx, conn.SeedBrokers()[0], path, &p)
		})
		if err != nil || p.Done {
			return err
		}
		if time.Since(began) > e.Timeout+time.Minute || !chans.Sleep(ctx, client.RetryPause) {
			return fmt.Errorf("the flush is incomplete: %s", p.Waiting)
		}
	}
}

func (e *eraser) check(ctx context.Context, execute bool) (report.Topic, error) {
	t, err := ops.Status(ctx, e.Flags, e.topic)
	id, _ := cluster.ParseUUID(t.ID)
	e.id = cluster.TopicID(id)
	switch {
	case err != nil:
	case !t.Tiered || t.Attached != "":
		err = errors.New("only a topic with its own tier can be erased from")
	case slices.ContainsFunc(t.Retention, func(s report.ConfigSource) bool {
		return s.Key == "cleanup.policy" && strings.Contains(s.Value, "compact")
	}):
		err = errors.New("the topic is compacted; write a tombstone")
	case t.Protected && execute:
		err = errors.New("the topic has deletion.protection=true; lift that first")
	}
	return t, err
}

// step sends an Erasure to the partition's leader, and repeats it through a failover.
func (e *eraser) step(ctx context.Context, in erasure.Step) (out erasure.Erased, err error) {
	for began := time.Now(); ; {
		t, failed := e.FindTopic(ctx, e.topic)
		if err = failed; err == nil {
			err = e.WithConn(ctx, func(ctx context.Context, conn *client.Connection) error {
				leader := conn.Broker(int(t.Partitions[in.Partition].Leader))
				return conn.RequestActionWithBody(ctx, leader, erasure.Path, in, &out)
			})
		}
		if err == nil {
			return out, nil
		}
		if strings.Contains(err.Error(), "another record") || time.Since(began) > e.Timeout ||
			!chans.Sleep(ctx, time.Second) {
			return out, fmt.Errorf("%s-%d: %w; the erasure is incomplete", e.topic, in.Partition, err)
		}
	}
}

func (e *eraser) run(ctx context.Context, records []report.RecordID, partitions int, limited bool) error {
	if err := e.flush(ctx, e.topic); err != nil {
		return err
	}
	first := make([]erasure.Erased, partitions)
	for p := range int32(partitions) {
		for in := (erasure.Step{Topic: e.id, Partition: p}); !first[p].Done; {
			n := slices.IndexFunc(records, func(r report.RecordID) bool { return r.Partition > p })
			if n < 0 {
				n = len(records)
			}
			in.Records = nil
			for _, r := range records[:min(n, recordsPerStep)] {
				in.Records = append(in.Records, erasure.Record{Offset: r.Offset, Timestamp: r.Timestamp})
			}
			out, err := e.step(ctx, in)
			if err != nil {
				return err
			}
			passed := slices.IndexFunc(in.Records, func(r erasure.Record) bool { return r.Offset >= out.Next })
			if passed < 0 || out.Done {
				passed = len(in.Records)
			}
			records, in.From, first[p] = records[passed:], out.Next, out
			first[p].Done = out.Done && n == passed
			e.records, e.bytes = e.records+out.Records, e.bytes+out.Bytes
		}
	}
	e.Notef("no consumer can read the records any more; %d were removed, and %d bytes rewritten", e.records, e.bytes)
	for began, said := time.Now(), ""; ; {
		left, flush, err := e.findCopy(ctx, first)
		if err == nil && (said == "" || flush != nil) { // the manifests, a follower's last segment and the journal
			err = e.flush(ctx, append(flush, e.topic)[0])
		}
		if err != nil {
			left = err.Error()
		}
		switch {
		case left == "":
			e.Notef(
				"proof: at %s, neither the store nor any replica of %s has the records",
				time.Now().UTC().Format(time.RFC3339),
				e.topic,
			)
			return nil
		case limited && time.Since(began) > e.Timeout:
			return fmt.Errorf("the bytes are not gone yet: %s; run the command again", left)
		case left != said:
			e.Notef("waiting: %s", left)
		}
		if said = left; !chans.Sleep(ctx, 2*time.Second) {
			return ctx.Err()
		}
	}
}

// findCopy names a place that may still have erased records. flush has the topic whose flush helps, or "" for all.
func (e *eraser) findCopy(ctx context.Context, first []erasure.Erased) (place string, flush []string, _ error) {
	t, err := ops.Status(ctx, e.Flags, e.topic)
	if err != nil {
		return "", nil, err
	}
	for p, was := range first {
		for _, id := range t.Partitions[p].Replicas {
			i := slices.IndexFunc(
				t.Partitions[p].Copies,
				func(c report.ReplicaState) bool { return c.Broker == id && c.Offline == "" },
			)
			if i < 0 && was.Floor > 0 {
				return fmt.Sprintf("broker %d does not answer for its replica of partition %d", id, p), nil, nil
			} else if i >= 0 && t.Partitions[p].Copies[i].LocalStartOffset < was.Floor {
				return fmt.Sprintf("broker %d has old segments of partition %d", id, p), []string{e.topic}, nil
			}
		}
		now, err := e.step(ctx, erasure.Step{Topic: e.id, Partition: int32(p), From: 1 << 62})
		if err != nil {
			return "", nil, err
		}
		for _, key := range now.Leftovers {
			if slices.Contains(was.Leftovers, key) {
				if strings.Contains(key, "journal/") {
					flush = []string{""}
				}
				return "the store has " + key, flush, nil
			}
		}
	}
	return "", nil, nil
}
