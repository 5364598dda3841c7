package fetcher

import (
	"math"

	"github.com/twmb/franz-go/pkg/kmsg"

	"strandline/internal/cluster"
)

// partitionKey identifies a source's partition as a response does: by the topic's name or by its id, never both.
type partitionKey struct {
	topic     string
	topicID   cluster.TopicID
	partition int32
}

func (c *copier) nameKey() partitionKey {
	return partitionKey{topic: c.topic, partition: c.id.Partition}
}

// session is the client's side of a fetch session (KIP-227). A request lists only the partitions that have changed, so
// idle ones cost nothing. While the source declines a session, each request lists them all.
type session struct {
	id, epoch int32
	fetched   map[partitionKey]*copier // by name
	changed   map[partitionKey]*copier
	forgotten map[partitionKey]cluster.TopicID
	names     map[cluster.TopicID]string
}

// noSession is the epoch of a fetch that does not want a session.
const noSession = -1

// newSession returns an empty session. For remote reads it never opens one at the source. Kafka keeps a partition
// first in a session until it has returned records, so one whose reads hang would shut out the others.
func newSession(remote bool) session {
	s := session{
		fetched: map[partitionKey]*copier{}, changed: map[partitionKey]*copier{},
		forgotten: map[partitionKey]cluster.TopicID{}, names: map[cluster.TopicID]string{},
	}
	if remote {
		s.epoch = noSession
	}
	return s
}

// put adds a partition, or notes that its log end offset has moved.
func (s *session) put(c *copier) {
	key := c.nameKey()
	if id, ok := s.forgotten[key]; ok && id != c.leader.topicID {
		s.epoch = min(s.epoch, 0) // a session cannot change a topic's id, so replace it
	}
	delete(s.forgotten, key)
	s.fetched[key] = c
	s.changed[key] = c
	s.names[c.leader.topicID] = c.topic
}

func (s *session) remove(c *copier) {
	if key := c.nameKey(); s.fetched[key] == c {
		delete(s.fetched, key)
		delete(s.changed, key)
		s.forgotten[key] = c.leader.topicID
	}
}

// find returns the partition that a response names, or nil.
func (s *session) find(key partitionKey) *copier {
	name := key.topic
	if !key.topicID.IsZero() {
		name = s.names[key.topicID]
	}
	if c := s.fetched[partitionKey{topic: name, partition: key.partition}]; c != nil && c.isNamed(key) {
		return c
	}
	return nil
}

// isNamed reports whether a key from a response means the copier's partition.
func (c *copier) isNamed(key partitionKey) bool {
	if key.topicID.IsZero() {
		return key == c.nameKey()
	}
	return key.topicID == c.leader.topicID && key.partition == c.id.Partition
}

// fill makes req the session's next request.
func (s *session) fill(req *kmsg.FetchRequest, partitionBytes int32) {
	req.SessionID, req.SessionEpoch = s.id, s.epoch
	listed := s.fetched
	if s.epoch > 0 {
		listed = s.changed
		for key, id := range s.forgotten {
			req.ForgottenTopics = append(req.ForgottenTopics, kmsg.FetchRequestForgottenTopic{
				Topic:      key.topic,
				TopicID:    id,
				Partitions: []int32{key.partition},
			})
		}
	}
	// The source serves partitions in order until the response is full. The maps' random order lets each be first at
	// times.
	byTopic := map[string][]*copier{}
	for _, c := range listed {
		byTopic[c.topic] = append(byTopic[c.topic], c)
	}
	for _, copiers := range byTopic {
		for _, c := range copiers {
			addToFetch(req, c, c.log.LogEndOffset(), partitionBytes)
		}
	}
	// New maps, because iterating over a cleared map costs as much as when it was full.
	s.changed, s.forgotten = map[partitionKey]*copier{}, map[partitionKey]cluster.TopicID{}
}

// advance takes the session's id from a successful response. It returns false for the empty response with which Kafka
// enforces a quota, since that says nothing about the partitions.
func (s *session) advance(resp *kmsg.FetchResponse) bool {
	throttled := len(resp.Topics) == 0 && (resp.ThrottleMillis > 0 || s.epoch <= 0)
	if s.id = resp.SessionID; s.id == 0 {
		s.epoch = min(s.epoch, 0) // the next fetch asks for a session, unless the epoch is noSession
	} else {
		s.epoch = s.epoch%math.MaxInt32 + 1
	}
	return !throttled
}
