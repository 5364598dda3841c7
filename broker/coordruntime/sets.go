package coordruntime

import (
	"bytes"
	"errors"

	"strandline/metadata/store"
)

// Values stored for each key set (the view keys that share a prefix; see Schema.SetBytes). A write marks the set as
// non-empty. A deletion marks it as possibly empty, so readers must check for entries.
const (
	keySetNonEmpty   = "f"
	keySetMaybeEmpty = "d"
)

// maybeEmptySetsMax bounds how many possibly empty key sets are checked for entries after each write to the view. Any
// further sets are checked by readers when they list the sets.
const maybeEmptySetsMax = 4096

// markKeySetFilled marks a key set as non-empty or as possibly empty.
func (v *view) markKeySetFilled(b *store.WriteBatch, set []byte, filled bool) {
	note := keySetMaybeEmpty
	if filled {
		note = keySetNonEmpty
	}
	if v.lastMark == note && bytes.Equal(v.lastSet, set) {
		return
	}
	v.lastSet, v.lastMark = append(v.lastSet[:0], set...), note
	v.key = store.AppendViewSetKey(v.key[:0], v.tp, set)
	b.Set(v.key, []byte(note))
	switch {
	case filled && len(v.maybeEmpty) > 0:
		delete(v.maybeEmpty, string(set))
	case !filled && len(v.maybeEmpty) < maybeEmptySetsMax:
		v.maybeEmpty[string(set)] = true
	}
}

// dropEmptyKeySetMarks deletes the database marks of the key sets that the last write to the view left empty. A
// leftover mark is harmless, because readers check possibly empty sets for entries.
func (v *view) dropEmptyKeySetMarks() error {
	v.lastMark = ""
	if len(v.maybeEmpty) == 0 {
		return nil
	}
	b := v.db.NewWriteBatch()
	for set := range v.maybeEmpty {
		delete(v.maybeEmpty, set)
		has, err := hasEntry(v.db, v.tp, []byte(set))
		if err != nil {
			return errors.Join(v.wrapDBError(err), b.Close())
		}
		if !has {
			b.Delete(store.AppendViewSetKey(nil, v.tp, []byte(set)))
		}
	}
	if err := v.views.commit(b); err != nil {
		return v.wrapDBError(err)
	}
	return nil
}
