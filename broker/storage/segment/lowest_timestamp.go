package segment

import "strandline/broker/storage/retention"

// LowestTimestamp is the lowest timestamp of the records in a segment's first Bytes. A leader learns it when it
// validates the records, and that spares the upload a second decompression. It is kept only in memory, and a segment
// that is truncated or opened again starts without it.
type LowestTimestamp struct {
	Bytes  int64
	Millis int64
}

// NoteLowestTimestamp records the lowest timestamp of the last append, which had appendedBytes. LowestTimestamp
// stays as it is once an append has gone without this call.
func (s *Segment) NoteLowestTimestamp(appendedBytes int, millis int64) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.mu.noteAge(millis)
	known := s.mu.lowest
	if known.Bytes+int64(appendedBytes) != s.mu.bytes {
		return
	}
	if known.Bytes > 0 {
		millis = min(millis, known.Millis)
	}
	s.mu.lowest = LowestTimestamp{Bytes: s.mu.bytes, Millis: millis}
	if retention.TellsAge(millis) { // a record without a timestamp hides the oldest one of its append
		s.mu.datedEnd = s.mu.next
	}
}

// LowestTimestamp returns what NoteLowestTimestamp has gathered.
func (s *Segment) LowestTimestamp() LowestTimestamp {
	s.mu.RLock()
	defer s.mu.RUnlock()
	return s.mu.lowest
}
