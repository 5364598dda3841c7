package journal

import (
	"maps"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"strandline/integration/kit/images"
	"strandline/internal/cluster"
	"strandline/metadata/command"
	"strandline/metadata/config"
	"strandline/metadata/image"
	"strandline/metadata/request"
)

func TestTheDefaultIsForABucketBehindOneZone(t *testing.T) {
	started := time.Unix(1e6, 0)
	type step = func(*images.Builder)
	node := func(id cluster.BrokerID, role string) step {
		return func(b *images.Builder) {
			b.Apply(command.NodeRegistered{Node: request.Node{ID: id, Roles: []string{role}, MaxLevel: image.NewestLevel}})
		}
	}
	brokers := func(racks ...string) step {
		return func(b *images.Builder) {
			for i, rack := range racks {
				id, features := cluster.BrokerID(i+1), image.SupportedFeatures()
				features[image.DefaultJournalFeature] = request.FeatureRange{}
				node(id, config.RoleBroker)(b)
				b.AddBroker(command.BrokerRegistered{ID: id, Rack: rack, Features: features})
			}
		}
	}
	controllers := func(b *images.Builder) {
		for id := range cluster.BrokerID(3) {
			node(100+id, config.RoleController)(b)
		}
	}
	older := func(b *images.Builder) {
		b.AddBroker(command.BrokerRegistered{ID: 3, Features: image.SupportedFeatures()})
	}
	stopThird := func(b *images.Builder) { b.SetBroker(command.BrokerState{ID: 3, Fenced: true}) }
	topic := func(name string, age time.Duration) step {
		return func(b *images.Builder) {
			b.AddTopic(command.TopicCreated{Name: name, CreatedMs: started.Add(-age).UnixMilli()}, images.Healthy(1))
		}
	}
	set := func(key, value string) step {
		return func(b *images.Builder) {
			changes := []command.ConfigChange{{Key: key, Value: value}}
			b.Apply(command.ConfigsChanged{Kind: request.BrokerResource, Broker: cluster.NoBroker, Changes: changes})
		}
	}
	opened := func(b *images.Builder) { b.Apply(image.JournalStateRecords(request.JournalOpen)...) }
	type file = map[string]string
	three := file{
		"node.id":                   "1",
		"controller.quorum.voters":  "1@localhost:1,2@localhost:2,3@localhost:3",
		"controller.listener.names": "CONTROLLER",
		"listeners":                 "PLAINTEXT://localhost:4,CONTROLLER://localhost:1",
	}
	const on = 10 * time.Second
	for name, c := range map[string]struct {
		file  file
		steps []step
		want  time.Duration
	}{
		"a lone broker":            {nil, []step{brokers("")}, on},
		"one zone":                 {three, []step{brokers("a", "a", "a")}, on},
		"no zone":                  {three, []step{brokers("", "", "")}, on},
		"one zone that some name":  {three, []step{brokers("", "a", "")}, on},
		"two zones":                {three, []step{brokers("b", "", "a")}, 0},
		"a zone that is down":      {three, []step{brokers("a", "a", "b"), stopThird}, 0},
		"a second zone, later":     {three, []step{opened, brokers("a", "a", "b")}, 0},
		"zones and the key":        {three, []step{brokers("a", "b", "c"), set(config.JournalKey, "500")}, on / 20},
		"a folder":                 {file{"remote.store.url": "file:///tier"}, []step{brokers("")}, 0},
		"a folder and the key":     {file{"remote.store.url": "file:///tier", config.JournalKey: "10000"}, nil, on},
		"an attached bucket":       {file{"remote.store.url": "", config.AttachURLKey: "s3://b"}, []step{brokers("")}, 0},
		"0 in the file":            {file{config.JournalKey: "0"}, []step{brokers("")}, 0},
		"0 for the cluster":        {nil, []step{brokers(""), set(config.JournalKey, "0")}, 0},
		"a short window":           {nil, []step{brokers(""), set(config.RecoveryWindowKey, "3600000")}, 0},
		"an older broker":          {three, []step{brokers("", "", ""), older}, 0},
		"an older one that is off": {three, []step{brokers("", "", ""), older, stopThird}, on},
		"a voter is missing":       {three, []step{brokers("a", "a"), topic("t", time.Minute)}, 0},
		"a voter has no zone yet":  {three, []step{brokers("a", "a"), node(3, config.RoleBroker), topic("t", 0)}, 0},
		"a voter never came":       {three, []step{brokers("a", "a"), topic("t", 2*time.Hour)}, on},
		"a voter has left":         {three, []step{opened, brokers("a", "a")}, on},
		"the first broker joins":   {three, []step{controllers, brokers("a"), topic(cluster.SchemasTopic, 0)}, 0},
		"it stays the only one":    {three, []step{controllers, brokers("a"), topic("t", 0)}, on},
	} {
		props := file{"remote.store.url": "s3://b"}
		maps.Copy(props, c.file)
		broker, _, err := config.ParseBroker(props)
		require.NoError(t, err, name)
		b := images.New(t)
		for _, step := range c.steps {
			step(b)
		}
		assert.Equal(t, c.want, askedInterval(b.Image(), &broker, started), name)
	}
}
