package seams

import (
	"strconv"

	"github.com/twmb/franz-go/pkg/kmsg"

	"strandline/metadata/config"
)

// protectTopic protects a topic. The portrait of the configs then shows whether the protection survives.
func protectTopic(w *world) {
	if t, ok := w.anyTopic(); ok && w.chance(2) && !w.twin.configs(t.Topic).ignoresCompact() {
		w.note("protect %s", t.Topic)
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

func (c *cluster) setProtection(topics []string, on bool) {
	for _, name := range topics {
		c.alterOnly(kmsg.ConfigResourceTypeTopic, name, changes{config.ProtectionKey: new(strconv.FormatBool(on))})
		c.sim.AwaitMetadata()
	}
}
