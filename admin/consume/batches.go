package consume

import (
	"cmp"
	"context"
	"errors"
	"slices"
	"sync"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"strandline/admin/client"
	"strandline/broker/storage/recordbatch"
)

// batchFetchBytes is how much ReadBatches asks of a partition at once.
const batchFetchBytes = 256 << 10

// Range is a part of a partition's log. End is exclusive.
type Range struct {
	Partition int32
	From, End int64
}

// BatchVisitor takes the batches of a partition in order, and says whether it wants more of that partition.
type BatchVisitor func(partition int32, b recordbatch.Batch) (more bool)

// FindTopic reads a topic's metadata, with the caller's rights to it.
func FindTopic(ctx context.Context, conn *client.Connection, name string) (kadm.TopicDetail, error) {
	meta, err := conn.Admin().Metadata(kadm.WithAuthorizedOps(ctx), name)
	if err != nil {
		return kadm.TopicDetail{}, err
	}
	return client.TopicByName(meta.Topics, name)
}

// ReadBatches visits the batches that overlap the ranges, whether committed or not. t comes from FindTopic, and a
// partition has at most one range. It reads from all leaders at once, but calls visit for one batch at a time.
// If a range fails, it reads the others before it returns the error.
func ReadBatches(
	ctx context.Context, conn *client.Connection, t kadm.TopicDetail, ranges []Range, visit BatchVisitor,
) error {
	return readBatches(t, ranges, visit, func(parts []FetchPartition) ([]kmsg.FetchResponseTopicPartition, error) {
		return Fetch(ctx, conn, t, client.ReadUncommitted, parts)
	})
}

// fetchFunc fetches from partitions that have one leader. It ends their reading by returning no answer.
type fetchFunc func([]FetchPartition) ([]kmsg.FetchResponseTopicPartition, error)

func readBatches(t kadm.TopicDetail, ranges []Range, visit BatchVisitor, fetchFromLeader fetchFunc) error {
	byLeader := map[int32][]Range{}
	for _, r := range ranges {
		if r.From < r.End {
			leader := t.Partitions[r.Partition].Leader
			byLeader[leader] = append(byLeader[leader], r)
		}
	}
	if deniesRead(t) && len(byLeader) > 0 {
		return kerr.TopicAuthorizationFailed
	}
	fetch := func(parts []FetchPartition) ([]kmsg.FetchResponseTopicPartition, error) {
		if t.Partitions[parts[0].Partition].Leader < 0 {
			return nil, kerr.LeaderNotAvailable
		}
		return fetchFromLeader(parts)
	}
	var visiting sync.Mutex
	visitAlone := func(partition int32, b recordbatch.Batch) bool {
		visiting.Lock()
		defer visiting.Unlock()
		return visit(partition, b)
	}
	results := make(chan error)
	for _, ofLeader := range byLeader {
		go func() { results <- readFromLeader(ofLeader, fetch, visitAlone) }()
	}
	var failed error
	for range byLeader {
		failed = cmp.Or(failed, <-results)
	}
	return failed
}

// deniesRead reports whether the caller is known to lack Read. A Fetch would then leave a denial in the audit log.
func deniesRead(t kadm.TopicDetail) bool {
	return len(t.AuthorizedOperations) > 0 && !slices.Contains(t.AuthorizedOperations, kmsg.ACLOperationRead)
}

func readFromLeader(ranges []Range, fetch fetchFunc, visit BatchVisitor) (failed error) {
	for len(ranges) > 0 {
		var parts []FetchPartition
		for _, r := range ranges {
			parts = append(parts, FetchPartition{Partition: r.Partition, Offset: r.From, BytesMax: batchFetchBytes})
		}
		answers, err := fetch(parts)
		// Either the request has failed, or the fetchFunc has ended the reading.
		if len(answers) == 0 {
			return cmp.Or(err, failed)
		}
		for _, answer := range answers {
			i := slices.IndexFunc(ranges, func(r Range) bool { return r.Partition == answer.Partition })
			if i < 0 {
				continue
			}
			more, err := ranges[i].advance(&answer, visit)
			failed = cmp.Or(failed, err)
			if !more {
				ranges = slices.Delete(ranges, i, i+1)
			}
		}
	}
	return failed
}

// advance visits the whole batches of an answer, and moves From past them.
func (r *Range) advance(answer *kmsg.FetchResponseTopicPartition, visit BatchVisitor) (more bool, _ error) {
	err := kerr.ErrorForCode(answer.ErrorCode)
	if errors.Is(err, kerr.OffsetOutOfRange) && answer.LogStartOffset > r.From { // retention has overtaken the read
		r.From = answer.LogStartOffset
		return r.From < r.End, nil
	}
	if err != nil {
		return false, err
	}
	for rest := answer.RecordBatches; r.From < r.End; {
		b, after, err := recordbatch.First(rest)
		if errors.Is(err, recordbatch.ErrTruncated) {
			return true, nil
		}
		if err == nil {
			err = b.Verify()
		}
		if err != nil {
			return false, err
		}
		if int64(b.BaseOffset()) >= r.End || !visit(r.Partition, b) {
			return false, nil
		}
		r.From, rest = max(r.From, int64(b.NextOffset())), after
	}
	return false, nil
}
