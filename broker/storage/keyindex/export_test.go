package keyindex

import "slices"

// Segments are those that the index knows, by base offset.
func (p *Partition) Segments() []Segment { return slices.Clone(p.segments) }
