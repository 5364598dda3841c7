package journal

import (
	"context"
	"maps"
	"time"

	"strandline/internal/cluster"
	"strandline/internal/peer"
	"strandline/tiering/journalobject"
	"strandline/tiering/manifest"
)

const (
	methodLastPut = "journal.last-put"
	// marksTimeout bounds the calls that may save a listing.
	marksTimeout = 5 * time.Second
	// latePutMax is for how long the object of a failed PUT may still arrive.
	latePutMax = 2 * time.Minute
)

// listing is what the store had after the brokers had given some marks. It stays true until a mark changes, so an idle
// cluster sends no request for its journal (J11).
type listing struct {
	objects []journalobject.Object
	marks   map[cluster.BrokerID]int64 // nil if a broker has not answered
}

// notePut changes this broker's mark after a PUT. After a failure, the mark goes on changing for a while.
func (s *Service) notePut(err error) {
	until := time.Now()
	if err != nil {
		until = until.Add(latePutMax)
	}
	for {
		last := s.lastPutNs.Load()
		if s.lastPutNs.CompareAndSwap(last, max(last+1, until.UnixNano())) {
			return
		}
	}
}

// lastPutMark returns a value that changes whenever an object of this broker may have arrived in the store.
func (s *Service) lastPutMark() int64 { return min(s.lastPutNs.Load(), time.Now().UnixNano()) }

// readMarks returns nil unless every broker answers.
func (s *Service) readMarks(ctx context.Context) map[cluster.BrokerID]int64 {
	ctx, cancel := context.WithTimeout(ctx, marksTimeout)
	defer cancel()
	marks := map[cluster.BrokerID]int64{s.self(): s.lastPutMark()}
	for _, b := range s.cfg.Image().Brokers() {
		if b.ID == s.self() {
			continue
		}
		mark, err := peer.CallBroker[int64](ctx, s.cfg.Mesh, b.ID, methodLastPut, struct{}{})
		if err != nil {
			return nil
		}
		marks[b.ID] = mark
	}
	return marks
}

// listAgain returns the last listing if no broker has written since, and otherwise a new one.
func (s *Service) listAgain(ctx context.Context, layout manifest.Layout, last listing) (listing, error) {
	marks := s.readMarks(ctx)
	if marks != nil && maps.Equal(marks, last.marks) {
		return last, nil
	}
	objects, err := journalobject.List(ctx, s.cfg.Store, layout)
	return listing{objects, marks}, err
}
