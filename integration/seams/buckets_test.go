package seams

import "github.com/twmb/franz-go/pkg/kmsg"

const pathKey = "write.path"

// placeInZones makes each node a zone, so that a replicated bucket topic writes bundles. They
// are still in the store at a loss, where the recovery must ignore them.
func placeInZones(_ *world, file map[string]string) {
	file["broker.rack"], file["bucket.write.min.bytes"], file["bucket.write.linger.ms"] = "$HOST", "0", "5"
}

// switchWritePath runs before the writes of a round. portrayConfigs shows the key.
func switchWritePath(w *world) {
	for _, t := range w.subject.topics().Sorted() {
		path := pick(w, "bucket", "bucket", "direct")
		if w.chance(2) && !w.twin.configs(t.Topic).ignoresCompact() {
			w.note("%s gets %s=%s", t.Topic, pathKey, path)
			w.both(func(c *cluster) { c.alter(kmsg.ConfigResourceTypeTopic, t.Topic, changes{pathKey: &path}) })
		}
	}
}
