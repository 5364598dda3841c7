package groupcoord

import (
	"maps"
	"slices"

	"strandline/internal/cluster"
	"strandline/metadata/image"
)

// awaitedTopics holds the names to which a share group subscribed before their topics existed, until the topics have
// queues. Those queues start at 0. With share.auto.offset.reset=latest, they would skip the records that arrive between
// the creation and the members' next heartbeat.
type awaitedTopics map[string]bool

// addMissing adds the names that have no topic.
func (a awaitedTopics) addMissing(img *image.Image, names []string) {
	for _, name := range names {
		if _, exists := img.Topic(name); !exists {
			a[name] = true
		}
	}
}

// dropUnwanted drops the names that have neither a topic nor a subscriber.
func (a awaitedTopics) dropUnwanted(img *image.Image, subscribed func(string) bool) {
	maps.DeleteFunc(a, func(name string, _ bool) bool {
		_, exists := img.Topic(name)
		return !exists && !subscribed(name)
	})
}

// created returns the sorted names whose topics exist.
func (a awaitedTopics) created(img *image.Image) (names []string) {
	for name := range a {
		if _, exists := img.Topic(name); exists {
			names = append(names, name)
		}
	}
	slices.Sort(names)
	return names
}

// isBrandNew reports whether a topic that has just appeared was created empty, and replaces no topic whose deletion
// this broker has seen.
func (g *Groups) isBrandNew(t *image.Topic) bool {
	recovered := t.Hold != cluster.NoHold || t.Partitions[0].LeaderEpoch >= cluster.LeaderEpochGap
	if recovered || t.IsMirror() || t.IsAttached() {
		return false
	}
	_, createdAgain := g.deletedTopics()[t.Name]
	return !createdAgain
}
