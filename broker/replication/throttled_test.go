package replication

import (
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"

	"strandline/broker/replicaquota"
	"strandline/internal/cluster"
	"strandline/metadata/command"
	"strandline/metadata/config"
	"strandline/metadata/image"
	"strandline/metadata/request"
)

// paced is a world with throttles. Its image has one topic, which holds the partitions 0,
// 3, 6 and so on. A reassignment adds broker 2 to all of them but 0, where it is in sync.
type paced struct {
	*world
	img  atomic.Pointer[image.Image]
	sets []*replicaquota.Set
	seq  uint64
}

var pacedTopic = cluster.TopicID{1, 0}

func simulatePaced(t *testing.T, test func(*paced)) {
	p := new(paced)
	p.img.Store(image.Empty())
	simulate(t, func(c *Config) {
		c.Throttles = replicaquota.New(replicaquota.Config{
			Self:     c.Self,
			Image:    p.img.Load,
			Logger:   c.Logger,
			Registry: c.Registry,
		})
		p.sets = append(p.sets, c.Throttles)
	}, func(w *world) {
		const partitions = 100
		p.world = w
		both, dirs := []cluster.BrokerID{1, 2}, make([]cluster.DirectoryID, 2)
		added := command.PartitionsAdded{Topic: pacedTopic, Total: partitions}
		moved := command.PartitionsChanged{Topic: pacedTopic}
		for n := range int32(partitions) {
			added.Partitions = append(added.Partitions, command.NewPartition{
				Leader:   1,
				Replicas: both,
				ISR:      both,
				Dirs:     dirs,
			})
			moved.Changes = append(moved.Changes, command.PartitionChange{
				Partition:      n,
				PartitionEpoch: 1,
				Leader:         1,
				ISR:            both[:1],
				Layout:         &command.Layout{Replicas: both, Dirs: dirs, Adding: both[1:], MinISR: 1},
			})
		}
		moved.Changes = moved.Changes[1:]
		p.apply(command.ControllerStarted{Node: 1})
		p.apply(command.FeatureSet{Name: image.VersionFeature, Level: image.BaseLevel})
		p.apply(command.TopicCreated{ID: pacedTopic, Name: "t", Partitions: partitions}, added)
		p.apply(moved)
		test(p)
	})
}

func (p *paced) apply(records ...command.Record) {
	img, delta, err := p.img.Load().Apply(image.Position{}, command.Command{
		Level:           command.Level,
		ControllerEpoch: 1,
		Sequence:        p.seq,
		Records:         records,
	})
	require.NoError(p, err)
	p.seq++
	p.img.Store(img)
	for _, s := range p.sets {
		s.Observe(img, delta)
	}
	synctest.Wait()
}

// set changes a key of the topic or of all brokers. An empty value deletes it.
func (p *paced) set(key, value string) {
	r := command.ConfigsChanged{
		Kind:    request.BrokerResource,
		Broker:  cluster.NoBroker,
		Changes: []command.ConfigChange{{Key: key, Value: value, Delete: value == ""}},
	}
	if _, ok := config.TopicKey(key); ok {
		r.Kind, r.Topic = request.TopicResource, pacedTopic
	}
	p.apply(r)
}

// behind returns a leader with batches of 1,000 bytes, and a new follower that lacks them.
func (p *paced) behind(index int32, batches int) (leader, follower *replica) {
	leader, follower = p.one.open(index), p.two.open(index)
	leader.become(1, 0, 1)
	for range batches {
		leader.write(930)
	}
	follower.become(1, 0, 1)
	synctest.Wait()
	return leader, follower
}

// eachThrottle runs a test under each kind of limit. rateKey sets its rate.
func eachThrottle(t *testing.T, test func(p *paced, rateKey string)) {
	for rateKey, list := range map[string]string{
		"leader.replication.throttled.rate":   config.LeaderThrottledKey,
		"follower.replication.throttled.rate": config.FollowerThrottledKey,
		config.ReassignmentRateKey:            config.LeaderThrottledKey,
	} {
		t.Run(rateKey, func(t *testing.T) {
			simulatePaced(t, func(p *paced) {
				p.set(list, "*")
				test(p, rateKey)
			})
		})
	}
}

func TestThrottledPartitionsShareTheRate(t *testing.T) {
	eachThrottle(t, func(p *paced, rateKey string) {
		p.set(rateKey, "20000")
		leaderA, a := p.behind(3, 200)
		leaderB, b := p.behind(6, 200)
		pass(10 * time.Second)
		require.InEpsilon(p, 200_000, p.two.counted("received_bytes"), 0.05)
		require.InDelta(p, int(a.LogEndOffset()), int(b.LogEndOffset()), 10)
		require.Positive(p, p.one.counted("throttle_seconds")+p.two.counted("throttle_seconds"))
		require.Less(p, p.two.counted("fetches"), 500, "a wait costs no requests")
		pass(11 * time.Second)
		p.same(leaderA, a)
		p.same(leaderB, b)
	})
}

func TestBatchesLargerThanTheRateAreCopiedAndChangesApplyAtOnce(t *testing.T) {
	eachThrottle(t, func(p *paced, rateKey string) {
		p.set(rateKey, "10")
		leader, follower := p.behind(3, 100)
		pass(250 * time.Second)
		require.EqualValues(p, 3, follower.LogEndOffset())
		p.set(rateKey, "10000")
		pass(time.Second)
		require.InDelta(p, 14, int(follower.LogEndOffset()), 2)
		p.set(rateKey, "1")
		pass(time.Second)
		p.set(rateKey, "")
		pass(10 * time.Millisecond)
		p.same(leader, follower)
	})
}

func TestReplicasInSyncNeverWaitForAThrottle(t *testing.T) {
	eachThrottle(t, func(p *paced, rateKey string) {
		p.set(rateKey, "1")
		_, slow := p.behind(3, 10)
		leader, _ := p.pair(0, nil)
		for range 20 {
			leader.write(100_000)
			require.True(p, leader.committed(), "with no time passing")
			pass(time.Second)
		}
		require.EqualValues(p, 1, slow.LogEndOffset())
	})
}

func TestEmptyPartitionsUseNoneOfTheRate(t *testing.T) {
	eachThrottle(t, func(p *paced, rateKey string) {
		p.set(rateKey, "1000")
		for n := range int32(30) {
			p.behind(6+3*n, 0)
		}
		leader, follower := p.behind(3, 1)
		pass(time.Second)
		p.same(leader, follower)
	})
}

func TestOnlyListedReplicasAreThrottled(t *testing.T) {
	simulatePaced(t, func(p *paced) {
		p.set("leader.replication.throttled.rate", "1")
		p.set("follower.replication.throttled.rate", "1")
		p.set(config.LeaderThrottledKey, "3:1, 9:2")
		p.set(config.FollowerThrottledKey, "6:2,9:1")
		_, sent := p.behind(3, 5)
		_, fetched := p.behind(6, 5)
		_, free := p.behind(9, 5)
		pass(time.Second)
		require.Equal(p, []cluster.Offset{1, 1, 5}, []cluster.Offset{
			sent.LogEndOffset(), fetched.LogEndOffset(), free.LogEndOffset(),
		})
		p.set(config.LeaderThrottledKey, "")
		p.set(config.FollowerThrottledKey, "")
		require.Equal(p, []cluster.Offset{5, 5}, []cluster.Offset{sent.LogEndOffset(), fetched.LogEndOffset()})
	})
}

func TestAReassignmentOutrunsProducersThatExceedItsRate(t *testing.T) {
	simulatePaced(t, func(p *paced) {
		p.set(config.ReassignmentRateKey, "10000")
		leader, follower := p.behind(3, 100)
		lagAfter := func(d time.Duration) int {
			for range d / (20 * time.Millisecond) { // five times the rate
				leader.write(930)
				pass(20 * time.Millisecond)
			}
			return int(leader.LogEndOffset() - follower.LogEndOffset())
		}
		require.InDelta(p, 50, lagAfter(5*time.Second), 15)
		require.Less(p, lagAfter(8*time.Second), 5)
	})
}
