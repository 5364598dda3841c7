package force

import (
	"fmt"
	"maps"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"strandline/integration/kit/images"
	"strandline/internal/cluster"
	"strandline/metadata/command"
	"strandline/metadata/config"
	"strandline/metadata/image"
	"strandline/metadata/request"
)

type (
	ids     = []cluster.BrokerID
	answers = map[cluster.BrokerID]Answer
)

const threeVoters = "1@m1:9093,2@m2:9093,3@m3:9093"

func parse(t *testing.T, id int, more map[string]string) config.Broker {
	t.Helper()
	props := map[string]string{
		"node.id":                   fmt.Sprint(id),
		"process.roles":             "broker,controller",
		"controller.quorum.voters":  threeVoters,
		"controller.listener.names": "CONTROLLER",
		"listeners":                 fmt.Sprintf("PLAINTEXT://m%d:9092,CONTROLLER://m%[1]d:9093", id),
	}
	maps.Copy(props, more)
	maps.DeleteFunc(props, func(_, value string) bool { return value == "" })
	b, _, err := config.ParseBroker(props)
	require.NoError(t, err)
	return b
}

// fourBrokers returns the voters 1 to 3 and the observer 4. Each file keeps records for a day.
func fourBrokers(t *testing.T) *images.Builder {
	b := images.New(t)
	for id := range cluster.BrokerID(4) {
		file := parse(t, int(id+1), map[string]string{"log.retention.hours": "24"})
		b.Apply(command.NodeRegistered{Node: request.Node{ID: id + 1, Address: fmt.Sprintf("m%d:9093", id+1)}})
		b.AddBroker(
			command.BrokerRegistered{ID: id + 1, Defaults: file.SharedDefaults(), Features: image.SupportedFeatures()},
		)
	}
	return b
}

func running(applied uint64) Answer {
	return Answer{State: Running, Address: "there", Controller: cluster.NoBroker, Applied: applied}
}

func in(state State) Answer {
	return Answer{State: state, Address: "there", Controller: cluster.NoBroker}
}

func TestRefusals(t *testing.T) {
	img := fourBrokers(t).Image()
	level, diverged, follower := running(img.Index()), running(1), running(1)
	diverged.Diverged = true
	follower.Controller = 2
	for name, c := range map[string]struct {
		without ids
		answers answers
		want    string // "": the quorum may be forced
	}{
		"lost voters":                 {ids{1, 2}, answers{4: level}, ""},
		"a lagging observer":          {ids{1, 2}, answers{4: running(1)}, ""},
		"running replacements":        {ids{1, 2}, answers{1: in(Empty), 2: in(Empty), 4: level, 9: in(Empty)}, ""},
		"everything else is lost":     {ids{1, 2, 4}, nil, ""},
		"this node":                   {ids{1, 3}, nil, "which is this one"},
		"a mistyped id":               {ids{1, 2, 7}, nil, "knows only 1,2,3,4; leave it out"},
		"a controller":                {ids{1, 2}, answers{4: follower}, "node 2 is the controller"},
		"a stopped majority":          {ids{1}, answers{4: level}, "nodes 2,3 remain; start them"},
		"an empty voter":              {ids{1}, answers{2: in(Empty), 4: level}, "node 2 at there runs without its metadata; add it"},
		"a silent observer":           {ids{1, 2}, nil, "node 4 does not answer"},
		"a given-up node runs":        {ids{1, 2}, answers{2: level, 4: level}, "node 2 at there is to be given up, but answers"},
		"a given-up node starts":      {ids{1, 2}, answers{2: in(Starting), 4: level}, "is to be given up, but answers"},
		"a given-up node is secured":  {ids{1, 2}, answers{2: in(RefusesLogin), 4: level}, "runs and cannot be asked"},
		"replacements have founded":   {ids{1, 2}, answers{1: in(InOtherCluster), 4: level}, "empty their directories again"},
		"a twin":                      {ids{1, 2}, answers{3: in(Empty), 4: level}, "another process answers as this node"},
		"later metadata":              {ids{1, 2}, answers{4: running(img.Index() + 1)}, "run the command on node 4"},
		"an unknown node is later":    {ids{1, 2}, answers{4: level, 9: running(img.Index() + 1)}, "run the command on node 9"},
		"diverged metadata":           {ids{1, 2}, answers{4: diverged}, "run the command on node 4"},
		"a starting node":             {ids{1, 2}, answers{4: in(Starting)}, "is still starting"},
		"the wrong security settings": {ids{1, 2}, answers{4: in(RefusesLogin)}, "the security settings of this node's server"},
	} {
		s := Survey{Broker: parse(t, 3, nil), Image: img, Voters: ids{1, 2, 3}, Without: c.without, Answers: c.answers}
		_, err := s.Plan(time.Now())
		if c.want == "" {
			require.NoError(t, err, name)
			continue
		}
		require.ErrorAs(t, err, new(*RefusedError), name)
		require.ErrorContains(t, err, c.want, name)
	}
}

func TestHalfOfTheVotersAreNoMajority(t *testing.T) {
	img := fourBrokers(t).Image()
	s := Survey{
		Broker:  parse(t, 3, nil),
		Image:   img,
		Voters:  ids{1, 2, 3, 4},
		Without: ids{1, 2},
		Answers: answers{4: running(1)},
	}
	require.NoError(t, s.check())
	s.Voters = ids{3}
	require.ErrorContains(t, s.check(), "the only voter already; start it")
}

func TestAControllerWithoutALoginAtBrokersSendsTheOperatorThere(t *testing.T) {
	controller := parse(t, 3, map[string]string{"process.roles": "controller", "listeners": "CONTROLLER://m3:9093"})
	s := Survey{
		Broker:  controller,
		Image:   fourBrokers(t).Image(),
		Voters:  ids{1, 2, 3},
		Without: ids{1, 2},
		Answers: answers{4: in(RefusesLogin)},
	}
	require.ErrorContains(t, s.check(), "run the command on a stopped broker")
}

func TestThePlanNamesRetentionAndLosses(t *testing.T) {
	b := fourBrokers(t)
	lagging := image.Partition{Leader: 1, Replicas: ids{1, 2, 3}, ISR: ids{1, 2}}
	b.AddTopic(command.TopicCreated{Name: "day"}, images.Healthy(1, 2, 3), images.Healthy(1, 2), lagging)
	b.AddTopic(
		command.TopicCreated{Name: "compact", Configs: map[string]string{"cleanup.policy": "compact"}},
		images.Healthy(3),
	)
	b.AddTopic(
		command.TopicCreated{Name: "hour", Configs: map[string]string{"retention.ms": "3600000", "retention.bytes": "7"}},
		images.Healthy(3),
	)
	now := time.UnixMilli(100_000)
	s := Survey{
		Broker:  parse(t, 3, nil),
		Image:   b.Image(),
		Updated: now.Add(-time.Minute),
		Voters:  ids{1, 2, 3},
		Without: ids{1, 2, 4},
	}
	p, err := s.Plan(now)
	require.NoError(t, err)
	require.EqualValues(t, 60_000, p.AgeMs)
	require.Equal(t, []TopicRetention{
		{Topic: "hour", RetentionMs: 3_600_000, RetentionBytes: 7},
		{Topic: "day", RetentionMs: 86_400_000, RetentionBytes: -1},
		{Topic: "compact", Compacted: true, RetentionMs: -1, RetentionBytes: -1},
	}, p.Topics)
	require.Equal(t, []string{"day-1"}, p.NoOtherReplica)
	require.Equal(t, []string{"day-2"}, p.NoneInSync)
	require.Equal(t, ids{1, 2, 4}, p.GivenUpBrokers)
	require.False(t, p.UsesStore)
	require.Empty(t, p.Settings)
	require.False(t, p.VotesOnlyMeanwhile)

	b.AddTopic(command.TopicCreated{Name: "tiered", TieredByDefault: true}, images.Healthy(3))
	s.Image = b.Image()
	p, err = s.Plan(now)
	require.NoError(t, err)
	require.True(t, p.UsesStore)
}

func TestThePrintedSettingsMakeABrokerAConfiguredVoter(t *testing.T) {
	for name, c := range map[string]struct {
		file map[string]string
		want string // its address as a voter
	}{
		"an observer":   {map[string]string{}, "m4:9093"},
		"a broker":      {map[string]string{"process.roles": "broker", "listeners": "PLAINTEXT://:9092"}, "m4:9093"},
		"a shared host": {map[string]string{"process.roles": "broker", "listeners": "PLAINTEXT://m1:9094"}, "m1:9095"},
		"bootstrap servers": {
			map[string]string{"controller.quorum.voters": "", "controller.quorum.bootstrap.servers": "m1:9093"}, "m4:9093",
		},
	} {
		s := Survey{Broker: parse(t, 4, c.file), Image: fourBrokers(t).Image(), Voters: ids{1, 2, 3}, Without: ids{1, 2, 3}}
		p, err := s.Plan(time.Now())
		require.NoError(t, err, name)
		require.True(t, p.VotesOnlyMeanwhile, name)
		require.Equal(t, "controller.quorum.voters="+threeVoters+",4@"+c.want, p.VotersSetting, name)
		for _, line := range p.Settings {
			key, value, _ := strings.Cut(line, "=")
			c.file[key] = value
		}
		s.Broker = parse(t, 4, c.file)
		require.Equal(t, c.want, s.Broker.ControllerAddress(), name)
		require.Empty(t, s.Broker.BootstrapServers, name)
		settings, _ := s.neededSettings()
		require.Empty(t, settings, name)
	}
}
