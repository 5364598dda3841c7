package controller

import (
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"strandline/internal/cluster"
	"strandline/metadata/catalog/catalogtest"
	"strandline/metadata/command"
	"strandline/metadata/config"
	"strandline/metadata/image"
	"strandline/metadata/request"
)

func TestRecoveryWindowAtRunTime(t *testing.T) {
	const hour = config.RecoveryWindowKey + "=3600000"
	f := newFleet(t, 2).on(1, 2)
	f.must(request.AlterConfigs{Resources: []request.AlterConfig{editBroker("", hour)}, ValidateOnly: true})
	require.ErrorContains(t, f.alter(editBroker("1", hour))[0], "for one broker")
	require.Error(t, f.alter(editBroker("", config.RecoveryWindowKey+"=-1"))[0])
	require.Equal(t, time.Minute, f.img.RecoveryWindow(time.Minute))

	require.NoError(t, f.alter(editBroker("", hour))[0])
	require.Equal(t, time.Hour, f.img.RecoveryWindow(time.Minute))
	require.NoError(t, f.alter(editBroker("", config.RecoveryWindowKey+"=0"))[0])
	require.Zero(t, f.img.RecoveryWindow(time.Minute))
}

// bucketFleet has brokers with a bucket, whose files have these KEY=VALUE words, and the tiered topics "t" and "other".
// The controller's own file has no key.
func bucketFleet(t *testing.T, brokers cluster.BrokerID, file string) *fleet {
	f := newFleet(t, brokers)
	for id := range brokers {
		f.machine(id + 1).Features[image.OpeningsFeature] = request.FeatureRange{}
		f.restartWith(id+1, file)
	}
	f.createUploaded("t")
	f.createUploaded("other")
	f.now = f.now.Add(time.Hour)
	require.Empty(t, f.openWindows())
	return f
}

func (f *fleet) restartWith(id cluster.BrokerID, file string) {
	props := map[string]string{"remote.store.url": "s3://b/p"}
	for word := range strings.FieldsSeq(file) {
		key, value, _ := strings.Cut(word, "=")
		props[key] = value
	}
	b, _, err := config.ParseBroker(props)
	require.NoError(f.t, err)
	f.machine(id).Defaults = b.SharedDefaults()
	f.boot(id)
}

func (f *fleet) createUploaded(name string) {
	f.must(configured(name, "remote.storage.enable", "true"))
	table := catalogtest.NewTable()
	table.Summary.RemoteEnd = 1
	f.tables[cluster.TopicPartition{Topic: f.topic(name).ID}] = table
}

func (f *fleet) openWindows() (names []string) {
	for t := range f.img.Topics() {
		if f.img.WindowIsOpen(t.ID, f.now) {
			names = append(names, t.Name)
		}
	}
	return names
}

func (f *fleet) passWindow() { f.now = f.now.Add(config.DefaultRecoveryWindow + time.Minute) }

func TestWhatOpensTheDefaultWindow(t *testing.T) {
	one, both := []string{"t"}, []string{"other", "t"}
	alter := func(changes ...request.AlterConfig) func(*fleet) {
		return func(f *fleet) {
			for _, change := range changes {
				f.passWindow()
				require.NoError(f.t, f.alter(change)[0])
			}
		}
	}
	restart := func(file string, brokers ...cluster.BrokerID) func(*fleet) {
		return func(f *fleet) {
			for _, id := range brokers {
				f.restartWith(id, file)
			}
		}
	}
	const year = "log.retention.hours=8760"
	for name, c := range map[string]struct {
		change func(*fleet)
		open   []string
	}{
		"a trim":                  {func(f *fleet) { f.must(request.NoteTrim{Topic: f.tp().Topic}) }, one},
		"a shorter age":           {alter(editT("retention.ms=1000")), one},
		"30 days, below the file": {alter(editT("retention.ms=2592000000")), one},
		"a longer age":            {alter(editT("retention.ms=-1")), nil},
		"back to the default":     {alter(editT("retention.ms=-1"), editT("retention.ms")), one},
		"a size":                  {alter(editT("retention.bytes=1")), one},
		"a local limit":           {alter(editT("local.retention.ms=1000")), nil},
		"a policy that deletes":   {alter(editT("cleanup.policy=compact"), editT("cleanup.policy=delete")), one},
		"the cluster's age":       {alter(editBroker("", "log.retention.ms=1000")), both},
		"a longer cluster's age":  {alter(editBroker("", "log.retention.ms=-1")), nil},
		"one broker's size":       {alter(editBroker("2", "log.retention.bytes=1")), both},
		"a restart":               {restart(year, 1, 2), nil},
		"one file":                {restart("", 1), nil},
		"all files":               {restart("", 1, 2), both},
		"a new controller":        {(*fleet).newController, nil},
		"the end of the broker that kept more": {func(f *fleet) {
			f.restartWith(1, "")
			f.fence(2)
			f.must(request.UnregisterBroker{Broker: 2})
		}, both},
		"the end of a recovery's hold": {func(f *fleet) {
			f.must(request.MarkRestore{Number: 1, Stage: request.RestoreNoticed})
			require.Empty(f.t, f.openWindows())
			f.must(request.EaseHolds{Topics: []cluster.TopicID{f.tp().Topic}, To: cluster.NoHold})
		}, one},
	} {
		t.Run(name, func(t *testing.T) {
			f := bucketFleet(t, 2, year)
			c.change(f)
			f.now = f.now.Add(config.DefaultRecoveryWindow - time.Second)
			require.Equal(t, c.open, f.openWindows())
			f.now = f.now.Add(2 * time.Minute)
			require.Empty(t, f.openWindows())
		})
	}
}

func TestALoneBrokersFileOpensTheWindows(t *testing.T) {
	f := bucketFleet(t, 1, "")
	f.restartWith(1, "")
	require.Empty(t, f.openWindows())
	f.restartWith(1, "log.retention.bytes=1")
	f.now = f.now.Add(time.Millisecond)
	f.createUploaded("later")
	require.Equal(t, []string{"other", "t"}, f.openWindows(), "a later topic has lost nothing")
}

func TestAMirrorsPromotionOpensTheWindow(t *testing.T) {
	f := bucketFleet(t, 3, "")
	f.must(createOld)
	f.must(syncOld(sourceTopic("copy", 1)))
	require.NoError(t, f.alter(edit(request.TopicResource, "copy", "remote.storage.enable=true"))[0])
	require.Empty(t, f.openWindows())
	f.must(request.PromoteMirrorTopics{Mirror: "old", Topics: []cluster.TopicID{f.topic("copy").ID}})
	require.Equal(t, []string{"copy"}, f.openWindows())
}

func TestAnOpeningPrecedesItsChange(t *testing.T) {
	f := bucketFleet(t, 1, "")
	f.hold = true
	f.play(f.c.Handle(setting("retention.ms", "1"), f.now))
	f.commit(1)
	require.Empty(t, f.topic("t").Configs["retention.ms"])
	require.Equal(t, []string{"t"}, f.openWindows())
}

func TestTheFirstLimitOfANewTopicOpensNothing(t *testing.T) {
	f := bucketFleet(t, 1, "")
	f.must(configured("new", "remote.storage.enable", "true"))
	f.now = f.now.Add(time.Minute)
	require.NoError(t, f.alter(edit(request.TopicResource, "new", "retention.ms=3600000 retention.bytes=1"))[0])
	require.Empty(t, f.openWindows())
	require.NoError(t, f.alter(edit(request.TopicResource, "new", "retention.ms=1000"))[0])
	require.Equal(t, []string{"new"}, f.openWindows(), "the topic is older than its retention")
}

func TestOpeningsAreFewAndForgotten(t *testing.T) {
	f := bucketFleet(t, 1, "")
	trim := request.NoteTrim{Topic: f.tp().Topic}
	f.must(trim)
	f.now = f.now.Add(30 * time.Second)
	require.Empty(t, f.c.Handle(trim, f.now).Commands)
	require.False(t, f.img.WindowClosesAt(trim.Topic).Before(f.now.Add(config.DefaultRecoveryWindow)))

	other := request.NoteTrim{Topic: f.topic("other").ID}
	f.must(other)
	require.Equal(t, []string{"other", "t"}, f.openWindows())
	f.passWindow()
	f.must(other)
	require.Zero(t, f.img.WindowClosesAt(trim.Topic))
	require.True(t, f.img.KnowsOpenings())
}

func TestEveryWindowIsOpenUntilADayAfterAnUpgrade(t *testing.T) {
	for name, c := range map[string]struct{ goBack, upgrade func(*fleet) }{
		"a controller": {
			func(f *fleet) {
				f.term++
				require.NoError(f.t, f.apply(command.Command{
					Level:           f.img.Level(),
					ControllerEpoch: cluster.ControllerEpoch(f.term),
					Records:         []command.Record{command.ControllerStarted{Node: 2}},
				}))
			},
			(*fleet).newController,
		},
		"a broker": {
			func(f *fleet) {
				f.machine(2).Features = image.SupportedFeatures()
				f.boot(2)
			},
			func(f *fleet) { f.fence(2) }, // a broker that never returns must not keep the windows open
		},
	} {
		t.Run(name, func(t *testing.T) {
			f := bucketFleet(t, 2, "")
			for range 2 {
				c.goBack(f)
				f.passWindow()
				require.Len(t, f.openWindows(), 2)
				c.upgrade(f)
				f.now = f.now.Add(config.DefaultRecoveryWindow - time.Second)
				require.Len(t, f.openWindows(), 2)
				f.newController()
				f.now = f.now.Add(time.Second)
				require.Empty(t, f.openWindows())
			}
		})
	}
}
