package coordruntime

import (
	"bytes"
	"errors"

	"strandline/metadata/store"
)

// The marks of a key set in a view. After a write the set is non-empty. After a deletion,
// a reader must check.
const (
	setFilled  = "f"
	setDoubted = "d"
)

// doubtsMax bounds the possibly empty key sets that one step checks. Others are checked
// when sets are listed.
const doubtsMax = 4096

// noteSet marks a key set as non-empty or as possibly empty.
func (v *view) noteSet(b *store.WriteBatch, set []byte, filled bool) {
	note := setDoubted
	if filled {
		note = setFilled
	}
	if v.note == note && bytes.Equal(v.noted, set) {
		return
	}
	v.noted, v.note = append(v.noted[:0], set...), note
	v.key = store.AppendViewSetKey(v.key[:0], v.tp, set)
	b.Set(v.key, []byte(note))
	switch {
	case filled && len(v.doubts) > 0:
		delete(v.doubts, string(set))
	case !filled && len(v.doubts) < doubtsMax:
		v.doubts[string(set)] = true
	}
}

// tidy removes the marks of the key sets that the last step emptied. Readers check any that remain.
func (v *view) tidy() error {
	v.note = ""
	if len(v.doubts) == 0 {
		return nil
	}
	b := v.db.NewWriteBatch()
	for set := range v.doubts {
		delete(v.doubts, set)
		has, err := hasEntry(v.db, v.tp, []byte(set))
		if err != nil {
			return errors.Join(v.trouble(err), b.Close())
		}
		if !has {
			b.Delete(store.AppendViewSetKey(nil, v.tp, []byte(set)))
		}
	}
	if err := v.views.commit(b); err != nil {
		return v.trouble(err)
	}
	return nil
}
