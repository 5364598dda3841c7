package seams

import (
	"strconv"

	"github.com/twmb/franz-go/pkg/kmsg"

	"strandline/metadata/config"
)

const uncleanKey = "unclean.leader.election.enable"

// protectTopic protects a topic. The portrait of the configs then shows whether the protection survives.
func protectTopic(w *world) {
	if t, ok := w.anyTopic(); ok && w.chance(2) && !w.twin.configs(t.Topic).ignoresCompact() {
		w.note("protect %s", t.Topic)
		// A recovery may have made the inherited value the subject's own, and only that counts for a protected topic.
		if value, own := w.subject.configs(t.Topic).own[uncleanKey]; own {
			w.twin.alterOnly(kmsg.ConfigResourceTypeTopic, t.Topic, changes{uncleanKey: &value})
		}
		w.both(func(c *cluster) { c.setProtection([]string{t.Topic}, true) })
	}
}

// lift lifts the protection of those topics that have it, and returns them.
func (c *cluster) lift(topics ...string) (lifted []string) {
	for _, name := range topics {
		if config.IsProtected(c.configs(name).own) {
			lifted = append(lifted, name)
		}
	}
	c.setProtection(lifted, false)
	return lifted
}

// liftForGood lifts a topic's protection, and keeps its present rule for unclean elections. The default that the topic
// would now inherit can differ from the twin's: a recovery must not copy it to a protected topic, where it would count.
func (c *cluster) liftForGood(topic string) {
	if t := c.configs(topic); config.IsProtected(t.own) {
		c.alterOnly(kmsg.ConfigResourceTypeTopic, topic, changes{uncleanKey: new(t.all[uncleanKey])})
		c.setProtection([]string{topic}, false)
	}
}

// pinOnProtectedTopics gives each protected topic its present value of a key as its own. A broker does not start with a
// file that would shorten such a topic, and its message names this remedy.
func (c *cluster) pinOnProtectedTopics(key string) {
	for _, topic := range c.topics().Sorted() {
		if t := c.configs(topic.Topic); config.IsProtected(t.own) && !t.ignoresCompact() {
			c.alterOnly(kmsg.ConfigResourceTypeTopic, topic.Topic, changes{key: new(t.all[key])})
		}
	}
}

func (c *cluster) setProtection(topics []string, on bool) {
	for _, name := range topics {
		c.alterOnly(kmsg.ConfigResourceTypeTopic, name, changes{config.ProtectionKey: new(strconv.FormatBool(on))})
		c.sim.AwaitMetadata()
	}
}
