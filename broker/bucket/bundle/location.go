package bundle

import "strandline/internal/cluster"

// Location is the place of one append's batches in a bundle.
type Location struct {
	Spans            map[cluster.BrokerID]Span // shared; must not be changed
	Position, Length int
	CRC              uint32
}

// RefForBroker returns the Ref with which the given broker can read the batches, or false if they lie outside that
// broker's span.
func (l Location) RefForBroker(reader cluster.BrokerID) (Ref, bool) {
	s, ok := l.Spans[reader]
	return Ref{Span: s, Position: l.Position, Length: l.Length, CRC: l.CRC},
		ok && l.Position >= s.Position && l.Position+l.Length <= s.Position+s.Length
}
