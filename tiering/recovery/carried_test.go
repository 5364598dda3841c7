package recovery

import (
	"go/ast"
	"go/parser"
	"go/token"
	"reflect"
	"slices"
	"strconv"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"strandline/internal/cluster"
	"strandline/internal/fieldtest"
	"strandline/metadata/access"
	"strandline/metadata/catalog"
	"strandline/metadata/command"
	"strandline/metadata/config"
	"strandline/metadata/request"
	"strandline/tiering/manifest"
)

// otherValue returns a value of a topic config that is valid and not its default.
func otherValue(t *testing.T, k config.Key) string {
	number, _ := strconv.ParseInt(k.Default, 10, 64)
	for _, value := range []string{
		"true", "compact", "LogAppendTime", "zstd", "bucket", "*", "0.25", strconv.FormatInt(number/2, 10), "2", "2097152",
	} {
		l := config.Layers{Topic: map[string]string{k.Name: value}}
		if value != k.Default && config.ValidateTopic(config.TopicCheck{Layers: l, TierAvailable: true}) == nil {
			return value
		}
	}
	require.FailNow(t, "add a value for "+k.Name+" to otherValue")
	return ""
}

func TestEveryTopicConfigIsCarriedOrListed(t *testing.T) {
	for _, k := range config.TopicKeys() {
		t.Run(k.Name, func(t *testing.T) {
			value := otherValue(t, k)
			old := newWorld(t, "old", 3, nil)
			old.create("t", 3, map[string]string{k.Name: value})
			own, carried := newWorld(t, "new", 3, nil).plan(Request{}, old).topics[0].Configs[k.Name]
			require.Equal(t, whyNeverRestored(k.Name) == "", carried && own == value, "the topic's own value")
			for _, name := range k.Synonyms[:min(1, len(k.Synonyms))] {
				if k.Name == minISRKey {
					value = "3" // the default for three replicas is 2
				}
				set := map[string]string{name: value}
				checkInherited(t, k, set, nil)
				checkInherited(t, k, nil, set)
			}
		})
	}
}

// checkInherited recovers a topic that inherits a key, between brokers with two different files.
func checkInherited(t *testing.T, k config.Key, oldFile, newFile map[string]string) {
	valueOf := func(own, file map[string]string) string {
		all := config.DescribeTopic(config.Layers{Topic: own, Static: file, MinISRByDefault: 2})
		return all[slices.IndexFunc(all, func(v config.Value) bool { return v.Name == k.Name })].Value
	}
	old := newWorld(t, "old", 3, oldFile)
	old.create("t", 3, map[string]string{"remote.storage.enable": "false"})
	p := newWorld(t, "new", 3, newFile).plan(Request{}, old)
	was, now := valueOf(nil, oldFile), valueOf(p.topics[0].Configs, newFile)
	require.Equal(t, whyUsesNewDefault(k.Name) == "", was == now, "%s was %s, and is %s", k.Name, was, now)
	require.Contains(t, p.plan.Topics[0].Differences, ConfigDifference{Key: k.Name, Was: was, Now: now, Own: was == now})
	require.Contains(t, strings.Join(p.plan.Warnings, "\n"), k.Name+"="+now)
}

// fate says how a kind of metadata record survives the loss of a cluster, or why it does not.
type fate struct {
	// records change the old cluster, which has the topic t, and carried finds the change in the plan.
	records []command.Record
	carried func(p *planner) bool
	// inManifest marks the catalog's records. TestEveryFieldOfTheCatalogIsCarriedOrListed covers them.
	inManifest bool
	leftOut    string
}

func fates() map[string]fate {
	id, set := idOf("t"), []command.ConfigChange{{Key: "retention.ms", Value: "5"}}
	acl := access.ACL{
		Resource:   access.Topic,
		Pattern:    access.Literal,
		Name:       "t",
		Principal:  "User:a",
		Host:       "*",
		Operation:  access.Read,
		Permission: access.Deny,
	}
	rows := []access.Row{
		acl.Row(), access.Credential{User: "a", Mechanism: access.SCRAMSHA256}.Row(),
		access.Quota{Entity: access.Entity{User: access.NameOf("a")}, Key: access.ProducerByteRate, Value: 1}.Row(),
		access.SeededRow(),
	}
	one := []cluster.BrokerID{1}
	machines := fate{leftOut: "it describes the lost cluster's machines"}
	manifested := fate{inManifest: true}
	return map[string]fate{
		"TopicCreated": {carried: func(p *planner) bool { return p.topics[0].ID == id && p.topics[0].Name == "t" }},
		"TopicDeleted": {
			records: []command.Record{command.TopicDeleted{Topic: id}},
			carried: func(p *planner) bool { return len(p.topics) == 0 },
		},
		"PartitionsAdded": {
			records: []command.Record{command.PartitionsAdded{
				Topic:      id,
				First:      1,
				Total:      2,
				Partitions: []command.NewPartition{newPartition(3)},
			}},
			carried: func(p *planner) bool { return p.topics[0].Partitions == 2 },
		},
		"PartitionsChanged": {
			records: []command.Record{command.PartitionsChanged{Topic: id, Changes: []command.PartitionChange{{
				PartitionEpoch: 1,
				Leader:         1,
				LeaderEpoch:    1 << 20,
				ISR:            one,
				Layout:         &command.Layout{Replicas: one, Dirs: make([]cluster.DirectoryID, 1), MinISR: 1},
			}}}},
			carried: func(p *planner) bool {
				return p.plan.Topics[0].Replication == 1 && p.counters.LeaderEpochs[cluster.TopicPartition{Topic: id}] > 1<<20
			},
		},
		"ConfigsChanged": {
			records: []command.Record{
				command.ConfigsChanged{Kind: request.TopicResource, Topic: id, Changes: set},
				brokerConfig("log.retention.bytes", "7"),
			},
			carried: func(p *planner) bool {
				return p.topics[0].Configs["retention.ms"] == "5" && p.configs[0].Ops[0].Value == "7"
			},
		},
		"GroupConfigsChanged": {
			records: []command.Record{command.GroupConfigsChanged{Group: "g", Changes: set}},
			carried: func(p *planner) bool { return p.configs[0].Kind == request.GroupResource && p.configs[0].Name == "g" },
		},
		"AccessChanged": {
			records: []command.Record{command.AccessChanged{Rows: rows}},
			carried: func(p *planner) bool {
				tables, _ := access.Tables{}.Apply(p.access)
				for _, field := range reflect.ValueOf(tables).Fields() {
					if field.IsZero() {
						return false // a new table needs a row here
					}
				}
				return slices.Equal(rows, p.access)
			},
		},
		"ProducerIDsAllocated": {
			records: []command.Record{command.ProducerIDsAllocated{Next: 1 << 40}},
			carried: func(p *planner) bool { return p.counters.NextProducerID > 1<<40 },
		},
		"SegmentPublished": manifested,
		"LogStartAdvanced": manifested,
		"SegmentsSwapped":  manifested,
		"CatalogReset":     manifested,
		"SegmentRestored":  manifested,

		"ControllerStarted":  machines,
		"BrokerRegistered":   machines,
		"BrokerState":        machines,
		"BrokerUnregistered": machines,
		"NodeRegistered":     machines,
		"NodeUnregistered":   machines,
		"DirsAssigned":       machines,
		"MovementSet":        machines,

		"ClusterCreated":        {leftOut: "an old broker would accept a store that bears its own cluster's id"},
		"FeatureSet":            {leftOut: "levels depend on the new cluster's release; the plan names those that differ"},
		"SegmentStarted":        {leftOut: "a finished upload is found by its footer, and an unfinished one has no object"},
		"SegmentAbandoned":      {leftOut: "no manifest names the object"},
		"SegmentsRemoved":       {leftOut: "the objects are gone"},
		"DeletedTopicForgotten": {leftOut: "the objects are gone"},
		"CleanPointRecorded":    {leftOut: "compaction finds it again, and tombstones only stay longer"},
		"ImportBegun":           {leftOut: "only the lost disks had the whole log; the plan names the loss"},
		"TopicHeld":             {leftOut: "every recovered topic is held anew"},
		"RecoveryMarked":        {leftOut: "a cluster writes no snapshot until its recovery has ended"},
		"ObjectsAdopted":        {leftOut: "an attached cluster has no store of its own, and is attached again instead"},
	}
}

// recordKinds reads the names from the source, so that a new kind cannot be forgotten.
func recordKinds(t *testing.T) (names []string) {
	file, err := parser.ParseFile(token.NewFileSet(), "../../metadata/command/command.go", nil, 0)
	require.NoError(t, err)
	for node := range ast.Preorder(file) {
		if spec, ok := node.(*ast.ValueSpec); ok && strings.HasPrefix(spec.Names[0].Name, "Kind") {
			names = append(names, strings.TrimPrefix(spec.Names[0].Name, "Kind"))
		}
	}
	return names
}

func TestEveryKindOfRecordIsCarriedOrListed(t *testing.T) {
	all, kinds := fates(), recordKinds(t)
	require.Len(t, all, len(kinds), "fates needs one row for each kind in metadata/command")
	for _, kind := range kinds {
		f := all[kind]
		if f.carried == nil {
			require.True(t, f.inManifest ||
				f.leftOut != "", "%s is neither carried by a recovery nor left out with a reason", kind)
			continue
		}
		old := newWorld(t, "old", 3, nil)
		old.create("t", 3, nil)
		old.do(f.records...)
		require.True(t, f.carried(newWorld(t, "new", 3, nil).plan(Request{}, old)), kind)
	}
}

func TestEveryFieldOfTheCatalogIsCarriedOrListed(t *testing.T) {
	const (
		derived   = "it follows from the restored segments"
		retriable = "it concerns only uploads and dead segments"
		purge     = "compaction finds it again"
		imports   = "no manifest is written during an import"
	)
	for _, c := range []struct {
		catalog, manifest reflect.Type
		leftOut           map[string]string
	}{
		{reflect.TypeFor[catalog.Segment](), reflect.TypeFor[manifest.Segment](), map[string]string{
			"Location":           "it is the manifest's",
			"PrefixMaxTimestamp": derived,
			"StartEpoch":         retriable,
			"State":              retriable,
			"Abandoned":          retriable,
			"DeadlineMs":         retriable,
			"ChangedMs":          retriable,
		}},
		{reflect.TypeFor[catalog.Summary](), reflect.TypeFor[manifest.Manifest](), map[string]string{
			"LiveCount":        derived,
			"LiveBytes":        derived,
			"LiveSegmentBytes": derived,
			"MaxTimestamp":     derived,
			"LastEpoch":        derived,
			"StartedCount":     retriable,
			"DeadCount":        retriable,
			"DeadBytes":        retriable,
			"CleanPoint":       purge,
			"CleanPointMs":     purge,
			"PurgePoint":       purge,
			"ImportEnd":        imports,
			"ImportEpoch":      imports,
		}},
	} {
		for _, field := range reflect.VisibleFields(c.catalog) {
			_, carried := c.manifest.FieldByName(field.Name)
			require.True(t, field.Anonymous || carried != (c.leftOut[field.Name] != ""),
				"%s.%s must be in the manifest, or left out with a reason; %s", c.catalog, field.Name, fieldtest.Guide)
		}
	}
}
