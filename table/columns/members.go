package columns

import (
	"bytes"
	"encoding/json"
)

// eventMembers holds the JSON text of the members that tell an envelope, a flattened row and Connect's wrapper apart.
// One that is null or absent is nil.
type eventMembers struct {
	schema, payload           []byte
	op, before, after, source []byte
	deletedMark, opMark       []byte
	// These count all members, and those with a name that a wrapper or an envelope has.
	all, ofWrapper, ofEnvelope int
}

func (m *eventMembers) add(name, text []byte) {
	m.all++
	switch string(name) {
	case "schema", "payload":
		m.ofWrapper++
	case "op", "before", "after", "source", "transaction", "ts_ms", "ts_us", "ts_ns":
		m.ofEnvelope++
	}
	switch string(name) {
	case "schema":
		m.schema = text
	case "payload":
		m.payload = text
	case "op":
		m.op = text
	case "before":
		m.before = text
	case "after":
		m.after = text
	case "source":
		m.source = text
	case deletedField:
		m.deletedMark = text
	case opMarkField:
		m.opMark = text
	}
}

func isObject(text []byte) bool { return len(text) > 0 && text[0] == '{' }

func isNull(text []byte) bool { return string(bytes.TrimSpace(text)) == "null" }

// isWrapper reports whether the object is the wrapper of Connect's JsonConverter.
func (m *eventMembers) isWrapper() bool {
	return m.all == 2 && m.ofWrapper == 2 && (m.schema == nil || isObject(m.schema))
}

// isEnvelope reports whether the object cannot be a row. A source table may have columns named op and after too, but
// Debezium sends a JSON column as a string.
func (m *eventMembers) isEnvelope() bool {
	return m.op != nil && (m.ofEnvelope == m.all || isObject(m.before) || isObject(m.after) || isObject(m.source))
}

// envelope returns the change that the object describes as an envelope.
func (m *eventMembers) envelope() (change, error) {
	c := change{row: m.after, hasOldRow: m.before != nil}
	if json.Unmarshal(m.op, &c.op) != nil {
		return change{}, errNoEvent
	}
	return c, nil
}

func (r *jsonReader) eventMembers(object []byte) (members eventMembers, _ error) {
	err := r.visitMembers(object, members.add)
	return members, err
}

// visitMembers visits the name and the text of each member of an object. The text of null is nil. It passes strings
// that are not Unicode, so that the row's decoder can name their field. The only error is errNoEvent.
func (r *jsonReader) visitMembers(object []byte, visit func(name, text []byte)) error {
	r.begin(object, true)
	if token, err := r.ReadToken(); err != nil || token.Kind() != '{' {
		return errNoEvent
	}
	for r.PeekKind() == '"' {
		name, err := r.text()
		if err != nil {
			return errNoEvent
		}
		text, err := r.raw()
		if err != nil {
			return errNoEvent
		}
		if isNull(text) {
			text = nil
		}
		visit(name, text)
	}
	if _, err := r.ReadToken(); err != nil {
		return errNoEvent
	}
	return nil
}

// IsFromConnect reports whether a value has the wrapper of Connect's JsonConverter, or is its text for a null value.
// It parses only values that begin like a wrapper.
func (e *Events) IsFromConnect(value []byte) bool {
	const headBytes = 24
	head := value[:min(len(value), headBytes)]
	if !bytes.Contains(head, []byte(`"schema"`)) && !bytes.Contains(head, []byte(`"payload"`)) {
		return isNull(value)
	}
	members, err := e.json.eventMembers(value)
	return err == nil && members.isWrapper()
}
