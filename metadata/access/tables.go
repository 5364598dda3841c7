package access

import (
	"fmt"
	"iter"

	"strandline/internal/radix"
	"strandline/internal/varint"
)

// Tables is an immutable snapshot of the ACLs, SCRAM credentials and quotas. The zero value is empty.
type Tables struct {
	ACLs        Table[ACL]
	Credentials Table[Credential]
	Quotas      Table[Quota]
	// Seeded says that the cluster's initial SCRAM users have been created.
	Seeded bool
}

// Apply returns the tables that result from applying rows in order. t is not modified.
func (t Tables) Apply(rows []Row) (Tables, error) {
	acls := newTableEditor(t.ACLs, readACL)
	credentials := newTableEditor(t.Credentials, readCredential)
	quotas := newTableEditor(t.Quotas, readQuota)
	for _, r := range rows {
		var ok bool
		switch r.tablePrefix() {
		case aclKeyPrefix:
			ok = acls.apply(r)
		case credentialKeyPrefix:
			ok = credentials.apply(r)
		case quotaKeyPrefix:
			ok = quotas.apply(r)
		case initialUsersMarkerPrefix:
			t.Seeded, ok = r.Value != "", r == SeededRow() || r == SeededRow().Deletion()
		}
		if !ok {
			return Tables{}, fmt.Errorf("%w: %s cannot be read", ErrCorrupt, r)
		}
	}
	t.ACLs = acls.finish()
	t.Credentials = credentials.finish()
	t.Quotas = quotas.finish()
	return t, nil
}

// StoredRow returns the stored row with r's key. If there is none, it returns a row that deletes that key.
func (t Tables) StoredRow(r Row) Row {
	switch {
	case r.tablePrefix() == aclKeyPrefix:
		return t.ACLs.storedRowOrDeletion(r)
	case r.tablePrefix() == credentialKeyPrefix:
		return t.Credentials.storedRowOrDeletion(r)
	case r.tablePrefix() == quotaKeyPrefix:
		return t.Quotas.storedRowOrDeletion(r)
	case r.Key == SeededRow().Key && t.Seeded:
		return SeededRow()
	}
	return r.Deletion()
}

// Rows yields all rows, sorted by key.
func (t Tables) Rows() iter.Seq[Row] {
	return func(yield func(Row) bool) {
		if t.ACLs.rows(yield) && t.Credentials.rows(yield) && t.Quotas.rows(yield) && t.Seeded {
			yield(SeededRow())
		}
	}
}

// Diff returns the rows that turn one state into another. It reads only changed tables.
func Diff(from, to Tables) []Row {
	rows := appendTableDiff(appendTableDiff(appendTableDiff(nil, from.ACLs, to.ACLs), from.Credentials, to.Credentials),
		from.Quotas, to.Quotas)
	if from.Seeded != to.Seeded {
		rows = append(rows, to.StoredRow(SeededRow()))
	}
	return rows
}

type entry interface{ Row() Row }

// Table is an immutable set of entries. Two tables that are equal by == have the same
// entries, so one comparison tells a reader that nothing has changed.
type Table[T entry] struct {
	tree radix.Tree[*T]
}

// Len returns the number of entries.
func (t Table[T]) Len() int { return t.tree.Len() }

// All yields the entries in the order of their rows.
func (t Table[T]) All() iter.Seq[T] { return func(yield func(T) bool) { t.walk(nil, yield) } }

// walk yields the entries under a prefix. It returns false if yield stopped the walk.
func (t Table[T]) walk(prefix []byte, yield func(T) bool) bool {
	return t.tree.WalkPrefix(prefix, func(e *T) bool { return yield(*e) })
}

func (t Table[T]) rows(yield func(Row) bool) bool {
	return t.walk(nil, func(e T) bool { return yield(e.Row()) })
}

func (t Table[T]) find(key []byte) *T {
	e, _ := t.tree.Get(key)
	return e
}

func (t Table[T]) get(key []byte) (e T, ok bool) {
	if found := t.find(key); found != nil {
		return *found, true
	}
	return e, false
}

func (t Table[T]) storedRowOrDeletion(r Row) Row {
	if e, ok := t.get([]byte(r.Key)); ok {
		return e.Row()
	}
	return r.Deletion()
}

func appendTableDiff[T entry](rows []Row, from, to Table[T]) []Row {
	if from == to {
		return rows
	}
	for key, e := range to.tree.From(nil) {
		if old := from.find(key); old != e && (old == nil || (*old).Row() != (*e).Row()) {
			rows = append(rows, (*e).Row())
		}
	}
	for key := range from.tree.From(nil) {
		if to.find(key) == nil {
			rows = append(rows, Row{Key: string(key)})
		}
	}
	return rows
}

// tableEditor collects the changes to one table.
type tableEditor[T entry] struct {
	from Table[T]
	read func(key, value *varint.Reader) T
	txn  *radix.Editor[*T] // nil before the first change
}

func newTableEditor[T entry](t Table[T], read func(key, value *varint.Reader) T) *tableEditor[T] {
	return &tableEditor[T]{from: t, read: read}
}

// apply returns false for a row that cannot be read.
func (e *tableEditor[T]) apply(r Row) bool {
	if e.txn == nil {
		e.txn = e.from.tree.Edit()
	}
	key := []byte(r.Key)
	if r.Value == "" {
		e.txn.Delete(key)
		return true
	}
	v := e.read(varint.NewReader(key[1:]), varint.NewReader([]byte(r.Value[1:])))
	e.txn.Insert(key, &v)
	return v.Row() == r
}

func (e *tableEditor[T]) finish() Table[T] {
	if e.txn == nil {
		return e.from
	}
	return Table[T]{e.txn.Commit()}
}
