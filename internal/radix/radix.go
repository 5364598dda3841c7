// Package radix is an immutable ordered map with byte keys.
//
// It wraps go-immutable-radix, and hides that library's generic types. The compiler compiles a
// generic type again in each package that can reach it through a field or an inlined function.
// So the fields here have the type any, and the functions that name the library are not inlined.
//
// Goroutines: none. A Tree may be read concurrently; an Editor is for one goroutine.
package radix

import (
	"iter"

	iradix "github.com/hashicorp/go-immutable-radix/v2"
)

// Tree is an immutable map. The zero value is empty. Two trees that are equal by == have the same entries.
// T should be a pointer or a map, because other values are copied to the heap.
type Tree[T any] struct {
	root any // *iradix.Tree[any], or nil while empty
}

// Len returns the number of entries.
func (t Tree[T]) Len() int { return size(t.root) }

// Get returns the value of a key.
func (t Tree[T]) Get(key []byte) (T, bool) {
	value, ok := get(t.root, key).(T)
	return value, ok
}

// From yields the entries from a key on, in the order of the keys.
func (t Tree[T]) From(key []byte) iter.Seq2[[]byte, T] {
	return func(yield func([]byte, T) bool) {
		walkFrom(t.root, key, func(key []byte, value any) bool { return !yield(key, value.(T)) })
	}
}

// WalkPrefix yields the values whose keys have a prefix, in the order of the keys. It returns false if yield stopped
// the walk.
func (t Tree[T]) WalkPrefix(prefix []byte, yield func(T) bool) bool {
	more := true
	walkPrefix(t.root, prefix, func(_ []byte, value any) bool {
		more = yield(value.(T))
		return !more
	})
	return more
}

// Edit starts a changed copy of the tree.
func (t Tree[T]) Edit() *Editor[T] { return &Editor[T]{begin(t.root)} }

// Editor collects changes. It copies each node at most once.
type Editor[T any] struct {
	txn any // *iradix.Txn[any]
}

// Get returns the value of a key, with the changes so far.
func (e *Editor[T]) Get(key []byte) (T, bool) {
	value, ok := getEdited(e.txn, key).(T)
	return value, ok
}

// Insert sets a key, and reports whether it had a value. The tree keeps key, so the caller must not change it.
func (e *Editor[T]) Insert(key []byte, value T) (replaced bool) { return insert(e.txn, key, value) }

// Delete removes a key; it need not exist.
func (e *Editor[T]) Delete(key []byte) { remove(e.txn, key) }

// Commit returns the changed tree.
func (e *Editor[T]) Commit() Tree[T] { return Tree[T]{commit(e.txn)} }

//go:noinline
func size(root any) int {
	if root == nil {
		return 0
	}
	return root.(*iradix.Tree[any]).Len()
}

//go:noinline
func get(root any, key []byte) any {
	if root == nil {
		return nil
	}
	value, _ := root.(*iradix.Tree[any]).Get(key)
	return value
}

//go:noinline
func walkFrom(root any, from []byte, stops func(key []byte, value any) bool) {
	if root == nil {
		return
	}
	it := root.(*iradix.Tree[any]).Root().Iterator()
	it.SeekLowerBound(from)
	for {
		key, value, ok := it.Next()
		if !ok || stops(key, value) {
			return
		}
	}
}

//go:noinline
func walkPrefix(root any, prefix []byte, stops func(key []byte, value any) bool) {
	if root != nil {
		root.(*iradix.Tree[any]).Root().WalkPrefix(prefix, stops)
	}
}

//go:noinline
func begin(root any) (txn any) {
	if root == nil {
		return iradix.New[any]().Txn()
	}
	return root.(*iradix.Tree[any]).Txn()
}

//go:noinline
func getEdited(txn any, key []byte) any {
	value, _ := txn.(*iradix.Txn[any]).Get(key)
	return value
}

//go:noinline
func insert(txn any, key []byte, value any) (replaced bool) {
	_, replaced = txn.(*iradix.Txn[any]).Insert(key, value)
	return replaced
}

//go:noinline
func remove(txn any, key []byte) { txn.(*iradix.Txn[any]).Delete(key) }

//go:noinline
func commit(txn any) (root any) {
	tree := txn.(*iradix.Txn[any]).Commit()
	if tree.Len() == 0 {
		return nil
	}
	return tree
}
