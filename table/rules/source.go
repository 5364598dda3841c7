package rules

import "slices"

// EventForm says how the values of a topic carry Debezium's changes. Tables store its text.
type EventForm string

const (
	// AssumedEnvelopes is the form of a table from release 0.11. Any other value is a bad record there, and no gap.
	AssumedEnvelopes EventForm = ""
	Undecided        EventForm = "undecided" // the table has read no row yet
	Envelopes        EventForm = "envelopes"
	Flattened        EventForm = "flattened" // by the transform ExtractNewRecordState
)

// keyFormsMax bounds the position of a writer that accepts every gap.
const keyFormsMax = 16

// Source is what a Debezium table knows about its records. It is a part of the position, so a rollback of the table
// restores it together with the rows. Copies share its slices, maps and pointers, so replace them to change them.
type Source struct {
	Events EventForm `json:"events,omitempty"`
	// KeyForms has the form of the first key, and any others that the operator has accepted (D2).
	KeyForms []string `json:"key_forms,omitempty"`
	// Partitions is the number of partitions over which the keys are spread. Release 0.11 stored none.
	Partitions int `json:"partitions,omitempty"`
	// WatchesMoves makes each commit look for a key that is in two partitions. That reveals partitions which were
	// added before the table began. Moved is the gap that a commit has found in this way.
	WatchesMoves bool `json:"watches_moves,omitempty"`
	Moved        *Gap `json:"moved,omitempty"`

	// LargeColumns have had a large value. Only a table that does not know the connector's placeholder adds to them.
	LargeColumns []string `json:"large_columns,omitempty"`

	Columns SourceColumns `json:"columns,omitzero"`
	Repair  Repair        `json:"repair,omitzero"`
	// AtExpiry is from when the table stopped at expired records.
	AtExpiry SeenEnds `json:"at_expiry,omitzero"`
}

// FirstPosition returns the position of a new table, and the gaps that it accepts unasked. A Debezium table starts at
// offset 0, so that expired records stop it (D1).
func FirstPosition(mode Mode, log TopicState) (Position, Gaps) {
	zero := StartPosition(log.TopicID, make([]int64, len(log.Starts)))
	switch mode {
	case Debezium:
		zero.Source = Source{Events: Undecided, Partitions: len(log.Starts), WatchesMoves: true}
		return zero, nil
	case Latest:
		return StartPosition(log.TopicID, log.Starts), zero.Gaps(log)
	}
	return StartPosition(log.TopicID, log.Starts), nil
}

// SourceGaps returns the gaps of a Debezium table whose keys may have changed their partitions.
func (p Position) SourceGaps(partitions int) (gaps Gaps) {
	hasRead := slices.ContainsFunc(p.Offsets, func(offset int64) bool { return offset > 0 })
	if known := p.Source.Partitions; known > 0 && partitions > known && hasRead {
		gaps = append(gaps, Gap{Cause: NewPartition, Partition: int32(known)})
	}
	if p.Source.Moved != nil {
		gaps = append(gaps, *p.Source.Moved)
	}
	return gaps
}

// Admit compares the forms of a record's key and value with the table's. It returns the gaps, and the Source for a
// table that takes the record all the same. A record that shows no form has "" and Undecided.
func (s Source) Admit(r Row, keyForm string, events EventForm) (_ Source, gaps Gaps) {
	if keyForm != "" && !slices.Contains(s.KeyForms, keyForm) {
		if n := len(s.KeyForms); n > 0 {
			gap := GapAt(OtherKeyForm, r)
			gap.Was, gap.Is = s.KeyForms[n-1], keyForm
			gaps = append(gaps, gap)
		}
		kept := s.KeyForms[max(0, len(s.KeyForms)+1-keyFormsMax):]
		s.KeyForms = append(slices.Clone(kept), keyForm)
	}
	switch {
	case events == Undecided, events == s.Events, s.Events == AssumedEnvelopes:
	case s.Events == Undecided:
		s.Events = events
	default:
		gap := GapAt(OtherEventForm, r)
		gap.Was, gap.Is = string(s.Events), string(events)
		gaps = append(gaps, gap)
		s.Events = events
	}
	return s, gaps
}
