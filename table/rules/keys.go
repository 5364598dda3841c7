package rules

import "bytes"

// KeySchemas notices that the keys of a table were written with more than one schema. The schema's id or text is a
// part of the key's bytes, so one key may then have two rows (U2).
type KeySchemas struct {
	// Framed says that keys may begin with a schema id. Otherwise a number could look like one.
	Framed bool
	// Mixed is true once Add has seen two schemas.
	Mixed bool
	first []byte
}

func (k *KeySchemas) Add(key []byte) {
	if k.Mixed || (k.first != nil && bytes.HasPrefix(key, k.first)) {
		return
	}
	if schema := k.schemaOf(key); schema != nil {
		k.Mixed = k.first != nil
		k.first = bytes.Clone(schema)
	}
}

// schemaOf returns the start of a key that names its schema, or nil.
func (k *KeySchemas) schemaOf(key []byte) []byte {
	const frameBytes = 5
	if k.Framed && len(key) > frameBytes && key[0] == 0 && [4]byte(key[1:]) != [4]byte{} {
		return key[:frameBytes]
	}
	if !bytes.HasPrefix(key, []byte(`{"schema":`)) { // the wrapper of Connect's JsonConverter
		return nil
	}
	if schema, _, found := bytes.Cut(key, []byte(`,"payload":`)); found {
		return schema
	}
	return nil
}
