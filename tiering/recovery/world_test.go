package recovery

import (
	"slices"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"strandline/internal/cluster"
	"strandline/metadata/command"
	"strandline/metadata/config"
	"strandline/metadata/image"
	"strandline/metadata/request"
	"strandline/tiering/backup"
	"strandline/tiering/inventory"
	"strandline/tiering/inventory/inventorytest"
	"strandline/tiering/location"
)

// world is the metadata of one cluster, for tests of the planner.
type world struct {
	t      *testing.T
	img    *image.Image
	broker config.Broker
	// groups are the cluster's committed offsets.
	groups []backup.Group
	// owns says that the cluster has taken the store over.
	owns bool
}

func newWorld(t *testing.T, id string, brokers int, file map[string]string) *world {
	w := &world{
		t:      t,
		img:    image.Empty(),
		broker: config.Broker{Static: file, BackupCredentials: true, TierRecoveryWindow: time.Hour},
	}
	w.apply(0, command.ControllerStarted{Node: 1})
	w.do(command.ClusterCreated{ClusterID: id})
	w.do(image.Empty().BaseLevelRecords()...)
	for n := range brokers {
		w.do(command.BrokerRegistered{ID: cluster.BrokerID(n + 1)})
	}
	return w
}

func (w *world) apply(sequence uint64, records ...command.Record) {
	var err error
	w.img, _, err = w.img.Apply(image.Position{Index: w.img.Index() + 1, Term: 1}, command.Command{
		Level:           w.img.Level(),
		ControllerEpoch: 1,
		Sequence:        sequence,
		Records:         records,
	})
	require.NoError(w.t, err)
}

// do applies records with the notes that the controller adds.
func (w *world) do(records ...command.Record) {
	w.apply(w.img.Meta().Sequence+1, append(w.img.RecoveryExclusionRecordsFor(records), records...)...)
}

func newPartition(replicas int) command.NewPartition {
	ids := []cluster.BrokerID{1, 2, 3}[:replicas]
	return command.NewPartition{Leader: 1, Replicas: ids, ISR: ids, Dirs: make([]cluster.DirectoryID, replicas)}
}

func (w *world) create(name string, replicas int, configs map[string]string) {
	w.do(command.TopicCreated{ID: idOf(name), Name: name, Partitions: 1, Configs: configs, TieredByDefault: true},
		command.PartitionsAdded{Topic: idOf(name), Total: 1, Partitions: []command.NewPartition{newPartition(replicas)}})
}

// delete deletes a topic, 5 ms after the epoch.
func (w *world) delete(name string, hasUploads bool) {
	t, _ := w.img.Topic(name)
	settings := w.img.DeletedTopicRecords([]*image.Topic{t}, 5, time.Hour.Milliseconds(),
		func(*image.Topic) bool { return hasUploads })
	w.do(append(settings, command.TopicDeleted{Topic: t.ID})...)
}

// brokerConfig sets a config of all brokers, or with "" deletes it.
func brokerConfig(key, value string) command.Record {
	return command.ConfigsChanged{
		Kind:    request.BrokerResource,
		Broker:  cluster.NoBroker,
		Changes: []command.ConfigChange{{Key: key, Value: value, Delete: value == ""}},
	}
}

// recoverTopic does what the recovery of one chosen topic does to the metadata.
func (w *world) recoverTopic(name string) {
	w.owns = true
	w.do(w.img.PartlyRecoveredRecords(true)...)
	w.create(name, 1, nil)
	w.do(command.TopicHeld{Topic: idOf(name), Hold: cluster.HoldDeletion})
}

// survey describes a store with the backups of lost clusters, the earliest first, and no segments.
func (w *world) survey(lost ...*world) *storeScan {
	if w.owns {
		lost = append(lost, w)
	}
	v := &storeScan{img: w.img, topics: map[cluster.TopicID]map[int32]*inventory.ScannedPartition{}}
	for i, l := range lost {
		v.owner = location.Owner{ClusterID: l.img.ClusterID(), Generation: uint64(i + 1)}
		data, err := backup.Encode(backup.SnapshotOf(l.img, l.broker))
		require.NoError(w.t, err)
		s, err := backup.Decode[backup.Snapshot]("", data)
		require.NoError(w.t, err)
		v.backups = slices.Insert(v.backups, 0, backup.Backup{
			Generation: v.owner.Generation,
			Snapshot:   s,
			Offsets:    []*backup.Offsets{{Groups: l.groups}},
		})
	}
	return v
}

func (w *world) plan(r Request, lost ...*world) *planner {
	return newPlan(w.survey(lost...), r, w.broker, "")
}

func (p *planner) topicNames() (names []string) {
	for _, t := range p.topics {
		names = append(names, t.Name)
	}
	return names
}

var idOf = inventorytest.TopicIDOf
