package api

import (
	"time"

	"github.com/twmb/franz-go/pkg/kbin"

	"strandline/broker/budget"
	"strandline/broker/wire"
	"strandline/internal/cluster"
	"strandline/metadata/image"
)

// Admission says how a large request waits for memory before the rest of it is read.
type Admission struct {
	Class budget.Class
	// The class may change once Valid has passed or Changed is closed. Either may be zero.
	Valid   time.Duration
	Changed <-chan struct{}
}

// admissionRecheckInterval is how soon a waiting request notices that its disk has room, or its leader has moved.
const admissionRecheckInterval = time.Second

// memoryWait is what happened to a produce request before it was read.
type memoryWait struct {
	waited time.Duration // counts towards its wait for disk space
	// behindRefusal says that the request had arrived by the end of a diskFullRefusalWindow.
	behindRefusal bool
}

// Admit classifies the connection's next request, of which q.Body has only the beginning. The connection's reader
// calls it before each wait for memory, and after the last.
//
// A request for a full disk waits unread for as long as its batches would be held. It then changes its class, because
// it needs memory only for the moment of its refusal.
func (h *Handler) Admit(c *Conn, q *wire.Request, waited time.Duration) Admission {
	brief := Admission{Class: budget.BySize(q.Bytes)}
	if q.Key != wire.KeyProduce {
		return brief
	}
	img := h.cfg.Cluster.Image()
	head := readProduceHead(img, q)
	emptied, refusesUntil := c.holds.watch()
	c.memoryWait = memoryWait{waited: waited, behindRefusal: time.Since(refusesUntil) < waited}
	left := diskFullWaitLimit(head.timeout) - waited
	mayHold := left > 0 && !c.memoryWait.behindRefusal
	fullDisk := Admission{Class: budget.FullDisk, Valid: min(left, admissionRecheckInterval), Changed: emptied}
	switch {
	case mayHold && head.moreTopics && head.acks != 0 && c.Budget.Overdrawn(budget.FullDisk):
		return fullDisk // the unread topics may be on the full disk, and no memory is left for a wrong guess
	case head.topic != nil && h.forwards(img, head.topic, head.partition):
		return Admission{Class: budget.Bucket}
	case mayHold && (emptied != nil || h.expectsFullDisk(c, head)):
		return fullDisk
	}
	return brief
}

// expectsFullDisk reports whether a request will probably wait for disk space. Only its first partition is known. For
// the others it goes by the connection's last request and, if memory is short, by the topic.
func (h *Handler) expectsFullDisk(c *Conn, head produceHead) bool {
	switch {
	case head.topic == nil || head.acks == 0:
		return false
	case h.isOnFullDisk(head.topic, head.partition):
		return true
	case !head.more:
		return false
	case c.metFullDisk:
		return true
	case !c.Budget.Exhausted(budget.FullDisk):
		return false
	}
	for i, p := range head.topic.Partitions {
		if p.Leader == cluster.BrokerID(h.cfg.Broker.NodeID) && h.isOnFullDisk(head.topic, int32(i)) {
			return true
		}
	}
	return false
}

func (h *Handler) isOnFullDisk(t *image.Topic, index int32) bool {
	if index < 0 || int(index) >= len(t.Partitions) {
		return false
	}
	// A follower and a hung disk refuse at once.
	if t.Partitions[index].Leader != cluster.BrokerID(h.cfg.Broker.NodeID) || h.appendWouldHang(t, index) {
		return false
	}
	replica, err := h.cfg.Replicas.Get(cluster.TopicPartition{Topic: t.ID, Partition: index})
	if err != nil {
		return isDiskFullError(err)
	}
	return replica.DiskFull()
}

// produceHead is what a produce request says before its first records.
type produceHead struct {
	acks       int16
	timeout    time.Duration
	topic      *image.Topic // nil if it is unknown
	partition  int32
	more       bool // further partitions follow
	moreTopics bool // some of those are of other topics
}

// produceReader reads the first fields of a produce request.
type produceReader struct {
	kbin.Reader
	version int16
}

func newProduceReader(q *wire.Request) produceReader {
	return produceReader{kbin.Reader{Src: q.Body}, q.Version}
}

func (r *produceReader) isFlexible() bool { return r.version >= 9 }

func (r *produceReader) count() int {
	if r.isFlexible() {
		return int(r.Uvarint()) - 1
	}
	return int(r.Int32())
}

func (r *produceReader) text() []byte {
	if r.isFlexible() {
		return r.Span(max(r.count(), 0))
	}
	return r.Span(max(int(r.Int16()), 0))
}

// acks must be the first call.
func (r *produceReader) acks() int16 {
	if r.version >= 3 {
		r.text() // the transactional id
	}
	return r.Int16()
}

func readProduceHead(img *image.Image, q *wire.Request) (head produceHead) {
	r := newProduceReader(q)
	byID := q.Version >= 13
	head.acks = r.acks()
	head.timeout = time.Duration(r.Int32()) * time.Millisecond
	topics := r.count()
	var id [16]byte
	var name []byte
	if byID {
		id = r.Uuid()
	} else {
		name = r.text()
	}
	partitions := r.count()
	head.moreTopics = topics > 1
	head.more = head.moreTopics || partitions > 1
	head.partition = r.Int32()
	if r.Ok() {
		head.topic, _ = lookUpTopic(img, byID, string(name), id)
	}
	return head
}
