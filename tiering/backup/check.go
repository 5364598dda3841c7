package backup

import (
	"bytes"
	"cmp"
	"compress/gzip"
	"errors"
	"fmt"
	"io"
	"math"

	"strandline/internal/cluster"
	"strandline/tiering/manifest"
)

const (
	// decodedBytesMax bounds the estimated memory of one decoded object. That is some 600,000 topics or 3 million group
	// offsets.
	decodedBytesMax = 512 << 20
	// A JSON object or a list element takes about this much memory, however short its text is.
	jsonObjectBytes  = 64
	jsonElementBytes = 16
	// accessBytesMax bounds the encoded users, ACLs and quotas, which expand once more.
	accessBytesMax = 64 << 20
	// recordStringBytesMax is the longest string that fits a record of __consumer_offsets.
	recordStringBytesMax = math.MaxInt16
)

var errExpandsTooFar = fmt.Errorf("it expands to more than %d MiB", decodedBytesMax>>20)

// jsonSize is an io.Writer that measures JSON text without keeping it. It fails once decoded exceeds decodedBytesMax.
type jsonSize struct {
	text    int64
	decoded int64 // an estimate of the memory that decoding takes
}

func (s *jsonSize) Write(p []byte) (int, error) {
	s.text += int64(len(p))
	s.decoded += int64(len(p) + jsonObjectBytes*bytes.Count(p, []byte("{")) +
		jsonElementBytes*bytes.Count(p, []byte(",")))
	if s.decoded > decodedBytesMax {
		return 0, errExpandsTooFar
	}
	return len(p), nil
}

// unpack returns the JSON in gzip data. It measures the text first, so that an object that expands too far takes no
// memory. reserve gets the estimate, also for such an object, and can refuse it.
func unpack(packed []byte, reserve func(int64) error) ([]byte, error) {
	r, err := gzip.NewReader(bytes.NewReader(packed))
	if err != nil {
		return nil, err
	}
	var size jsonSize
	_, err = io.Copy(&size, r)
	if err := cmp.Or(reserve(size.decoded), err); err != nil {
		return nil, err
	}
	if err := r.Reset(bytes.NewReader(packed)); err != nil {
		return nil, err
	}
	text := make([]byte, size.text)
	_, err = io.ReadFull(r, text)
	return text, err
}

// check returns an error if no cluster can have written s. The values of configs are left to the reader, because
// releases differ in them.
func (s *Snapshot) check() error {
	err := cmp.Or(
		manifest.CheckRange("the next producer id", s.NextProducerID, 0, manifest.CounterMax),
		manifest.CheckRange("the size of the users, ACLs and quotas", len(s.Access), 0, accessBytesMax),
	)
	if err != nil {
		return err
	}
	for _, t := range s.Topics {
		if t.Name == "" || t.ID == (TopicID{}) {
			return errors.New("a topic lacks its name or its id")
		}
		err := cmp.Or(
			manifest.CheckTopicName(t.Name),
			manifest.CheckRange("the partition count", t.Partitions, 1, manifest.PartitionsMax),
			checkTopicSettings(t.Replication, t.LeaderEpoch, t.Configs),
		)
		if err != nil {
			return fmt.Errorf("topic %s: %w", cluster.TopicID(t.ID), err)
		}
	}
	for id, t := range s.Deleted {
		err := cmp.Or(
			manifest.CheckRange("the partition count", t.EmptyPartitions, 0, manifest.PartitionsMax),
			checkTopicSettings(t.Replication, t.LeaderEpoch, t.Configs),
		)
		if err == nil && t.EmptyPartitions > 0 { // only then does a recovery use the name
			err = manifest.CheckTopicName(t.Name)
		}
		if err != nil {
			return fmt.Errorf("deleted topic %s: %w", cluster.TopicID(id), err)
		}
	}
	return nil
}

func checkTopicSettings(replication int, epoch cluster.LeaderEpoch, configs map[string]string) error {
	return cmp.Or(
		manifest.CheckRange("the number of configs", len(configs), 0, manifest.ConfigsMax),
		manifest.CheckRange("the replication factor", replication, 0, math.MaxInt16),
		manifest.CheckRange("the leader epoch", epoch, cluster.NoLeaderEpoch, manifest.EpochMax),
	)
}

// check returns an error if no coordinator can have written o. Offsets are not bounded, because clients commit what
// they like.
func (o *Offsets) check() error {
	for id, offset := range o.All() {
		if err := checkGroupEntry(id, offset.Partition, offset.Metadata); err != nil {
			return err
		}
	}
	for _, q := range o.Queues {
		if err := checkGroupEntry(q.Group, q.Partition, ""); err != nil {
			return err
		}
	}
	return nil
}

func checkGroupEntry(id string, partition int32, metadata string) error {
	err := cmp.Or(
		manifest.CheckRange("the length of its id", len(id), 0, recordStringBytesMax),
		manifest.CheckRange("a partition", partition, 0, math.MaxInt32),
		manifest.CheckRange("the length of an offset's metadata", len(metadata), 0, recordStringBytesMax),
	)
	if err != nil {
		return fmt.Errorf("group %.60q: %w", id, err)
	}
	return nil
}
