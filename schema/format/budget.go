package format

import (
	"errors"
	"fmt"
)

// The budget for parsing one new schema, or for comparing two. A step is about a microsecond of work.
const (
	SchemaSteps = 2_000_000
	SchemaBytes = 64 << 20
)

var (
	errExpands = errors.New("the schema is too large: its names, paths and repeated parts expand past the limit; shorten the longest names, or split it")
	errCompare = errors.New("the schemas take too many steps to compare")
)

// ErrTooLarge is the error of a [ValueBudget] that has run out.
var ErrTooLarge = fmt.Errorf("the value is too large: the limits are %d MiB and %d fields and elements", MaxValueBytes>>20, MaxValueItems)

// Budget is the work and memory that one job may still use. A small input can expand through
// names, paths, repeats, recursion or scales, so a job spends before it allocates. No clock
// takes part, and an input gets the same answer on every machine. A Budget serves one goroutine.
type Budget struct {
	steps, bytes int
	over         error
	scanned      int     // comparisons that do not yet add up to a whole step
	whole        *Budget // the enclosing job's budget, which is charged too
}

// NewBudget returns a budget that fails with over, which must not be nil.
func NewBudget(steps, bytes int, over error) Budget {
	return Budget{steps: steps, bytes: bytes, over: over}
}

// ValueBudget returns the budget for decoding one value, or for making its row. A step is a field or an element.
func ValueBudget() Budget { return NewBudget(MaxValueItems, MaxValueBytes, ErrTooLarge) }

// Spend takes steps and bytes. Once either has run out, every call fails. A negative amount counts as an overflow.
func (b *Budget) Spend(steps, bytes int) error {
	if steps < 0 || bytes < 0 || steps > b.steps || bytes > b.bytes {
		b.steps = -1
		return b.over
	}
	b.steps -= steps
	b.bytes -= bytes
	if b.whole != nil {
		return b.whole.Spend(steps, bytes)
	}
	return nil
}

// part returns the budget for one schema or one comparison within a larger job. b may be nil.
func (b *Budget) part(over error) *Budget {
	return &Budget{steps: SchemaSteps, bytes: SchemaBytes, over: over, whole: b}
}

// need is Spend that panics when the budget runs out. Callers run under recoverAsError.
func (b *Budget) need(steps, bytes int) {
	if err := b.Spend(steps, bytes); err != nil {
		panic(abort{err})
	}
}

// scan charges the budget for the comparisons of a linear search.
func (b *Budget) scan(comparisons int) {
	const perStep = 256
	b.scanned += comparisons
	b.need(b.scanned/perStep, 0)
	b.scanned %= perStep
}

// key charges the budget for using text as a map key, and returns text.
func (b *Budget) key(text string) string {
	b.need(1, 32+len(text))
	return text
}

// item charges the budget for one field or element, and checks its depth.
func (b *Budget) item(depth, bytes int) error {
	if depth > MaxDepth {
		return errTooDeep
	}
	return b.Spend(1, bytes)
}

// buffer returns a buffer sized for the JSON charged to a [ValueBudget], plus punctuation and numbers.
func (b *Budget) buffer() []byte {
	return make([]byte, 0, MaxValueBytes-b.bytes+16*(MaxValueItems-b.steps))
}
