package rules

import (
	"bytes"
	"slices"
)

const (
	keyFrameBytes = 5
	keySamplesMax = 16
)

// KeySchemas notices that the keys of a table were written with more than one schema. The schema's id or text is a
// part of the key's bytes, so one key may then have two rows (U2). A copy is independent of its original.
type KeySchemas struct {
	// Framed says that keys may begin with a schema id.
	Framed bool
	// Mixed is true once Add has seen two schemas in the wrapper of Connect's JsonConverter.
	Mixed   bool
	first   []byte
	samples [][]byte
}

func (k *KeySchemas) Add(key []byte) {
	if k.Framed && len(key) > keyFrameBytes && key[0] == 0 && [4]byte(key[1:]) != [4]byte{} {
		k.addSample(key)
		return
	}
	if k.Mixed || !bytes.HasPrefix(key, []byte(`{"schema":`)) || (k.first != nil && bytes.HasPrefix(key, k.first)) {
		return
	}
	if schema, _, found := bytes.Cut(key, []byte(`,"payload":`)); found {
		k.Mixed = k.first != nil
		k.first = bytes.Clone(schema)
	}
}

func (k *KeySchemas) addSample(key []byte) {
	sameID := func(sample []byte) bool { return bytes.HasPrefix(key, sample[:keyFrameBytes]) }
	if len(k.samples) < keySamplesMax && !slices.ContainsFunc(k.samples, sameID) {
		k.samples = append(slices.Clip(k.samples), bytes.Clone(key))
	}
}

// Samples returns one key for each of the first schema ids that keys seem to begin with. A number or a UUID can begin
// in the same way, so only the registry can tell whether they have a schema.
func (k *KeySchemas) Samples() [][]byte { return k.samples }
