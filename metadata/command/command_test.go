package command

import (
	"bytes"
	"encoding/binary"
	"encoding/hex"
	"errors"
	"fmt"
	"hash/crc32"
	"os"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"strandline/internal/cluster"
	"strandline/internal/varint"
	"strandline/metadata/access"
	"strandline/metadata/catalog"
	"strandline/metadata/request"
)

var (
	topic = cluster.TopicID{1, 2, 3}
	part  = cluster.TopicPartition{Topic: topic, Partition: 4}
	seg   = cluster.SegmentID{9, 8, 7}
	span  = request.SegmentSpan{ID: seg, Base: 5, End: 9, LeaderEpoch: 6, Location: "l", Key: "k"}
)

// samples has one record of every kind and version.
var samples = map[string]Record{
	"segment_repaired": SegmentChanged{Event: catalog.SwappedEvent{
		LeaderEpoch: 3,
		Inputs:      []cluster.SegmentID{{1}},
		Output:      cluster.SegmentID{2},
		Object:      request.ObjectSummary{SegmentBytes: 7},
	}},
	"controller_started": ControllerStarted{Node: 1},
	"cluster_created":    ClusterCreated{ClusterID: "abc"},
	"feature_set":        FeatureSet{Name: "strandline.version", Level: 1},
	"broker_registered": BrokerRegistered{
		ID:          3,
		Incarnation: cluster.IncarnationID{5},
		Rack:        "r",
		LogDirs:     []cluster.DirectoryID{{1}, {2}},
		Listeners:   []request.Listener{{Name: "PLAINTEXT", Host: "h", Port: 9092, Security: "PLAINTEXT"}},
		Features:    map[string]request.FeatureRange{"a": {Min: 1, Max: 2}, "b": {}},
		Unclean:     true,
	},
	"broker_state": BrokerState{
		ID:           3,
		Epoch:        77,
		Fenced:       true,
		ShuttingDown: true,
		OfflineDirs:  []cluster.DirectoryID{{1}},
	},
	"broker_unregistered": BrokerUnregistered{ID: 3, Epoch: 77},
	"topic_created": TopicCreated{
		ID:              topic,
		Name:            "t",
		Partitions:      2,
		Configs:         map[string]string{"retention.ms": "5", "cleanup.policy": "delete"},
		TieredByDefault: true,
		Internal:        true,
		CreatedMs:       1_700_000_000_000,
	},
	"partitions_added": PartitionsAdded{
		Topic: topic,
		First: 1,
		Total: 3,
		Partitions: []NewPartition{
			{Leader: 1, Replicas: []cluster.BrokerID{1, 2}, ISR: []cluster.BrokerID{1}, Dirs: []cluster.DirectoryID{{1}, {}}},
			{Leader: 2, Replicas: []cluster.BrokerID{2}, ISR: []cluster.BrokerID{2}, Dirs: []cluster.DirectoryID{{3}}},
		},
	},
	"dirs_assigned": DirsAssigned{Broker: 3, Assignments: []DirAssignment{
		{Partition: cluster.TopicPartition{Topic: topic, Partition: 2}, Dir: cluster.DirectoryID{1, 2, 3}},
		{Partition: cluster.TopicPartition{Topic: topic, Partition: 300}, Dir: cluster.DirectoryID{0xff}},
	}},
	"partitions_changed": PartitionsChanged{Topic: topic, Changes: []PartitionChange{
		{
			Partition:      1,
			PartitionEpoch: 2,
			Leader:         -1,
			LeaderEpoch:    3,
			ELR:            []cluster.BrokerID{1},
			LastKnownELR:   []cluster.BrokerID{2},
		},
		{Partition: 2, PartitionEpoch: 9, Leader: 4, LeaderEpoch: 5, ISR: []cluster.BrokerID{4, 5}},
	}},
	"node_registered": NodeRegistered{Node: request.Node{
		ID:        2,
		Directory: cluster.DirectoryID{7},
		Roles:     []string{"broker", "controller"},
		Address:   "h:9093",
		Admin:     "http://h:9644",
		Version:   "1.2",
		MaxLevel:  2,
		Demoted:   true,
	}},
	"node_unregistered":          NodeUnregistered{ID: 2},
	"broker_registered_defaults": BrokerRegistered{ID: 3, Defaults: map[string]string{"num.partitions": "4"}},
	"partitions_added_min_isr": PartitionsAdded{
		Topic: topic,
		Total: 1,
		Partitions: []NewPartition{
			{Leader: 1, Replicas: []cluster.BrokerID{1, 2}, ISR: []cluster.BrokerID{1}, MinISR: 2},
		},
	},
	"partitions_changed_layout": PartitionsChanged{Topic: topic, Changes: []PartitionChange{
		{Partition: 1, PartitionEpoch: 2, Leader: -1, LeaderEpoch: 3},
		{
			Partition:      2,
			PartitionEpoch: 9,
			Leader:         4,
			LeaderEpoch:    5,
			ISR:            []cluster.BrokerID{4},
			Layout: &Layout{
				Replicas:  []cluster.BrokerID{5, 4},
				Dirs:      []cluster.DirectoryID{{5}, {4}},
				Adding:    []cluster.BrokerID{5},
				Removing:  []cluster.BrokerID{4},
				OutOfSync: []Copy{{Broker: 5, Dir: cluster.DirectoryID{6}}},
				MinISR:    1,
			},
		},
	}},
	"topic_deleted": TopicDeleted{Topic: topic},
	"configs_changed": ConfigsChanged{
		Kind:   request.BrokerResource,
		Broker: -1,
		Changes: []ConfigChange{
			{Key: "a", Value: "1"}, {Key: "b", Delete: true},
		},
	},
	"group_configs_changed": GroupConfigsChanged{Group: "g", Changes: []ConfigChange{
		{Key: "a", Value: "1"}, {Key: "b", Delete: true},
	}},
	"topic_held":      TopicHeld{Topic: cluster.TopicID{7}, Hold: cluster.HoldOffline},
	"recovery_marked": RecoveryMarked{Running: true},
	"movement_set": MovementSet{Movement: request.Movement{
		Rebalancing: true,
		Rate:        -1,
		Drained:     []cluster.BrokerID{3},
		Voters:      3,
		Balanced:    []cluster.BrokerID{1, 2},
		Cordoned:    []cluster.DirectoryID{{9}},
		Moving: []request.Move{{
			Partition: cluster.TopicPartition{Topic: topic, Partition: 5},
			From:      []cluster.BrokerID{3},
			To:        []cluster.BrokerID{2},
		}},
	}},
	"access_changed": AccessChanged{Rows: []access.Row{
		access.ACL{
			Resource:   access.Topic,
			Pattern:    access.Prefixed,
			Name:       "t",
			Principal:  "User:a",
			Host:       "*",
			Operation:  access.Read,
			Permission: access.Allow,
		}.Row(),
		access.Credential{
			User:       "a",
			Mechanism:  access.SCRAMSHA512,
			Iterations: 4096,
			Salt:       []byte{1},
			StoredKey:  []byte{2},
			ServerKey:  []byte{3},
		}.Row(),
		access.Quota{
			Entity: access.Entity{User: access.NameOf("a"), ClientID: access.DefaultName},
			Key:    access.ProducerByteRate,
			Value:  1.5,
		}.Row(),
		access.SeededRow(), access.SeededRow().Deletion(),
	}},
	"producer_ids_allocated":  ProducerIDsAllocated{Next: 2000},
	"deleted_topic_forgotten": DeletedTopicForgotten{Topic: topic},
	"segment_started": SegmentChanged{Partition: part, Event: catalog.StartedEvent{
		LeaderEpoch: 6,
		DeadlineMs:  10,
		Span: request.SegmentSpan{
			ID:          seg,
			Base:        5,
			End:         9,
			LeaderEpoch: 6,
			Location:    "l",
			Key:         "k",
		},
	}},
	"segment_published": SegmentChanged{Partition: part, Event: catalog.PublishedEvent{
		LeaderEpoch: 6,
		ID:          seg,
		Object: request.ObjectSummary{
			ObjectBytes:   100,
			SegmentBytes:  80,
			IndexPosition: 80,
			IndexBytes:    15,
			FooterBytes:   5,
			MinTimestamp:  -1,
			MaxTimestamp:  3,
			RecordCount:   4,
			FirstEpoch:    5,
			LastEpoch:     6,
			FormatVersion: 1,
			CRC32C:        0xdeadbeef,
		},
	}},
	"segment_abandoned": SegmentChanged{Partition: part, Event: catalog.AbandonedEvent{LeaderEpoch: 6, ID: seg}},
	"log_start_advanced": SegmentChanged{
		Partition: part,
		Event:     catalog.LogStartEvent{LeaderEpoch: 6, Offset: 20, BatchBase: 18},
	},
	"segments_removed": SegmentChanged{
		Partition: part,
		Event:     catalog.RemovedEvent{LeaderEpoch: -1, IDs: []cluster.SegmentID{seg, {1}}},
	},

	"segment_started_rewrite": SegmentChanged{
		Partition: part,
		Event:     catalog.StartedEvent{LeaderEpoch: 6, DeadlineMs: 10, Span: span, Rewrite: true},
	},
	"segment_started_ahead": SegmentChanged{
		Partition: part,
		Event:     catalog.StartedEvent{LeaderEpoch: 6, DeadlineMs: 10, Span: span, Ahead: true},
	},
	"segment_published_imported": SegmentChanged{
		Partition: part,
		Event:     catalog.PublishedEvent{LeaderEpoch: 6, ID: seg, Object: flagged(false)},
	},
	"segments_swapped": SegmentChanged{Partition: part, Event: catalog.SwappedEvent{
		LeaderEpoch: 6,
		Inputs:      []cluster.SegmentID{{1}, {2}},
		Output:      seg,
		Object:      flagged(true),
		FilteredAt:  12,
	}},
	"segment_published_compressed": SegmentChanged{
		Partition: part,
		Event:     catalog.PublishedEvent{LeaderEpoch: 6, ID: seg, Object: compressed(false)},
	},
	"segments_swapped_compressed": SegmentChanged{
		Partition: part,
		Event:     catalog.SwappedEvent{Inputs: []cluster.SegmentID{{1}}, Output: seg, Object: compressed(true)},
	},
	"segment_restored_compressed": SegmentChanged{
		Partition: part,
		Event:     catalog.RestoredEvent{Segment: request.RestoredSegment{SegmentSpan: span, Object: compressed(true)}},
	},
	"objects_adopted_compressed": SegmentChanged{
		Partition: part,
		Event: catalog.AdoptedEvent{Segments: []request.RestoredSegment{
			{SegmentSpan: span, Object: flagged(true)},
			{SegmentSpan: span, Object: compressed(false)},
		}},
	},
	"clean_point_recorded": SegmentChanged{
		Partition: part,
		Event:     catalog.CleanPointEvent{LeaderEpoch: 6, Offset: 20, WaitMs: 86_400_000},
	},
	"import_begun": SegmentChanged{
		Partition: part,
		Event:     catalog.ImportEvent{LeaderEpoch: 6, Base: 5, End: catalog.ImportEndUnknown},
	},
	"catalog_reset": SegmentChanged{
		Partition: part,
		Event:     catalog.ResetEvent{LeaderEpoch: 6, Generation: 3, Floor: 9, Base: 5},
	},
	"objects_adopted": SegmentChanged{Partition: part, Event: catalog.AdoptedEvent{
		LeaderEpoch: 1006,
		Generation:  3,
		LogStart:    5,
		RemoteEnd:   20,
		Segments:    []request.RestoredSegment{{SegmentSpan: span, Object: flagged(true), UploadedMs: 7}},
	}},
	"segment_restored": SegmentChanged{
		Partition: part,
		Event: catalog.RestoredEvent{LeaderEpoch: 6, Segment: request.RestoredSegment{
			SegmentSpan: span,
			Object:      flagged(true),
			FilteredAt:  12,
			Generation:  3,
			UploadedMs:  1_700_000_000_000,
		}},
	},
}

func flagged(rewritten bool) request.ObjectSummary {
	return request.ObjectSummary{
		ObjectBytes:   100,
		SegmentBytes:  70,
		IndexPosition: 80,
		IndexBytes:    15,
		FooterBytes:   5,
		MinTimestamp:  -1,
		MaxTimestamp:  3,
		RecordCount:   4,
		FirstEpoch:    5,
		LastEpoch:     6,
		FormatVersion: 2,
		CRC32C:        0xdeadbeef,
		Rewritten:     rewritten,
		Imported:      !rewritten,
	}
}

func compressed(rewritten bool) request.ObjectSummary {
	o := flagged(rewritten)
	o.FormatVersion = 3
	o.SavedBytes = 300
	o.SegmentBytes += o.SavedBytes
	return o
}

func wrap(r Record) Command {
	return Command{Level: LevelOf(r), ControllerEpoch: 12, Sequence: 34, TimeMs: 1_700_000_000_001, Records: []Record{r}}
}

// TestGolden reads what each version of each record wrote, and writes the same. A
// golden file is never changed: a new version gets a file of its own.
func TestGolden(t *testing.T) {
	kinds := map[Kind]bool{}
	for name, r := range samples {
		kinds[r.kind()] = true
		b, err := Encode(wrap(r))
		require.NoError(t, err)
		file := fmt.Sprintf("testdata/%s.v%d.hex", name, versionOf(r))
		if os.Getenv("REWRITE_GOLDEN") != "" {
			require.NoError(t, os.WriteFile(file, []byte(hex.EncodeToString(b)+"\n"), 0o644))
		}
		text, err := os.ReadFile(file)
		require.NoError(t, err)
		golden, err := hex.DecodeString(strings.TrimSpace(string(text)))
		require.NoError(t, err)
		require.Equal(t, golden, b, name)
		c, err := Decode(golden)
		require.NoError(t, err, name)
		require.Equal(t, wrap(r), c, name)
		require.Equal(t, len(AppendRecord(nil, r)), Size(r), name)
	}
	require.Len(t, kinds, len(recordReaders), "one sample of every kind")
}

// TestLevels pins the records of each level. A new kind or version needs a new level.
func TestLevels(t *testing.T) {
	got := map[cluster.FeatureLevel]string{}
	for kind := range Kind(1000) {
		for version := range uint64(10) {
			if f := (recordVersion{kind, version}); f.known() {
				got[max(1, levelByRecordVersion[f])] += fmt.Sprintf(" %d.%d", kind, version)
			}
		}
	}
	require.Equal(t, map[cluster.FeatureLevel]string{
		1: " 1.1 2.1 3.1 4.1 5.1 6.1 7.1 8.1 9.1 10.1 11.1 12.1 13.1 14.1 15.1 20.1 21.1 22.1 23.1 24.1",
		2: " 4.2 7.2 8.2 16.1 17.1",
		4: " 20.2 21.2 25.1 26.1 27.1 28.1 29.1 30.1 40.1 41.1 50.1",
		6: " 25.2",
		7: " 60.1",
		9: " 21.3 25.3 29.3 60.3",
	}, got)
	for name, r := range samples {
		_, err := Encode(Command{Level: 1, Records: []Record{r}})
		require.Equal(t, LevelOf(r) > 1, errors.Is(err, ErrAboveLevel), name)
	}
	b, err := Encode(Command{Level: Level + 1, Records: []Record{samples["topic_deleted"]}})
	require.NoError(t, err)
	_, err = Decode(b)
	require.ErrorContains(t, err, "supports level 12 of strandline.version")
}

func TestRefuses(t *testing.T) {
	good, err := Encode(wrap(samples["topic_created"]))
	require.NoError(t, err)
	for n := range good {
		_, err := Decode(good[:n])
		var ce *CorruptError
		require.True(t, errors.As(err, &ce), "%d bytes", n)
	}
	for n := range good {
		bad := bytes.Clone(good)
		bad[n] ^= 1
		_, err := Decode(bad)
		var ce *CorruptError
		require.True(t, errors.As(err, &ce), "byte %d", n)
	}
	require.ErrorContains(t, func() error { _, err := Decode(good[:len(good)-1]); return err }(), "checksum")
}

// TestUnknownRecord reads a command of a later version.
func TestUnknownRecord(t *testing.T) {
	for _, c := range []struct{ kind, version uint64 }{{200, 1}, {uint64(KindTopicDeleted), 2}, {1 << 20, 1}} {
		b := []byte{formatVersion}
		b = varint.Uint(b, uint64(Level))
		b = varint.Uint(b, 1)
		b = varint.Uint(b, 1)
		b = varint.Int(b, 0)
		b = varint.Uint(b, 1)
		b = varint.Uint(b, c.kind)
		b = varint.Uint(b, c.version)
		b = varint.String(b, "payload of the future")
		b = binary.LittleEndian.AppendUint32(b, crc32.Checksum(b, castagnoli))
		_, err := Decode(b)
		var ue *UnknownRecordError
		require.True(t, errors.As(err, &ue), "%v", err)
		require.Equal(t, Level+1, ue.Needs)
		require.ErrorContains(t, err, "supports level 12 of strandline.version")
	}
}

func TestTooLarge(t *testing.T) {
	ids := make([]cluster.SegmentID, 4096)
	r := SegmentChanged{Event: catalog.RemovedEvent{IDs: ids}}
	var rs []Record
	size := 0
	for size+Size(r) <= RecordsMaxBytes {
		rs, size = append(rs, r), size+Size(r)
	}
	_, err := Encode(Command{ControllerEpoch: 1 << 62, Sequence: 1 << 63, TimeMs: -1 << 63, Records: rs})
	require.NoError(t, err)
	_, err = Encode(Command{Records: append(rs, r)})
	require.ErrorIs(t, err, ErrTooLarge)
}

func FuzzDecode(f *testing.F) {
	for _, r := range samples {
		b, err := Encode(wrap(r))
		require.NoError(f, err)
		f.Add(b[:len(b)-crcBytes])
	}
	f.Fuzz(func(t *testing.T, body []byte) {
		_, _ = Decode(body)
		// The checksum is made right, so that the fuzzer gets past it.
		b := binary.LittleEndian.AppendUint32(bytes.Clone(body), crc32.Checksum(body, castagnoli))
		c, err := Decode(b)
		if err != nil {
			return
		}
		again, err := Encode(c)
		if errors.Is(err, ErrTooLarge) {
			return
		}
		require.NoError(t, err)
		require.Equal(t, b, again)
	})
}
