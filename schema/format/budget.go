package format

import (
	"errors"
	"fmt"
)

// The budget for parsing one new schema, or for comparing two. A step is about a microsecond of work.
const (
	SchemaBudgetSteps = 2_000_000
	SchemaBudgetBytes = 64 << 20
)

var (
	errSchemaTooLarge = errors.New(
		"the schema is too large: its names, paths and repeated parts expand past the limit; shorten the longest names, or split it",
	)
	errCompareTooCostly = errors.New("the schemas take too many steps to compare")
)

// ErrTooLarge is the error of a [ValueBudget] that has run out.
var ErrTooLarge = fmt.Errorf("the value is too large: the limits are %d MiB and %d fields and elements",
	MaxValueBytes>>20, MaxValueItems)

// Budget limits the work and memory of one operation. A small input can expand greatly through names, paths,
// repetition, recursion or decimal scales, so callers charge the budget before they allocate. It counts steps instead
// of time, so results are the same on every machine. It is not safe for concurrent use.
type Budget struct {
	steps, bytes int
	errExhausted error
	scanned      int     // comparisons that do not yet add up to a whole step
	parent       *Budget // the enclosing job's budget, which is charged too
}

// NewBudget returns a budget whose Spend returns errExhausted, which must not be nil, once it runs out.
func NewBudget(steps, bytes int, errExhausted error) Budget {
	return Budget{steps: steps, bytes: bytes, errExhausted: errExhausted}
}

// ValueBudget returns the budget for decoding one value or converting it to a table row. Each field or element costs a
// step.
func ValueBudget() Budget { return NewBudget(MaxValueItems, MaxValueBytes, ErrTooLarge) }

// Spend deducts steps and bytes. Once either is exhausted, every call fails. A negative amount is treated as an
// overflow.
func (b *Budget) Spend(steps, bytes int) error {
	if steps < 0 || bytes < 0 || steps > b.steps || bytes > b.bytes {
		b.steps = -1
		return b.errExhausted
	}
	b.steps -= steps
	b.bytes -= bytes
	if b.parent != nil {
		return b.parent.Spend(steps, bytes)
	}
	return nil
}

// subBudget returns the budget for one schema or one comparison within a larger job. b may be nil.
func (b *Budget) subBudget(errExhausted error) *Budget {
	return &Budget{steps: SchemaBudgetSteps, bytes: SchemaBudgetBytes, errExhausted: errExhausted, parent: b}
}

// mustSpend is Spend that panics when the budget runs out. Callers run under recoverAsError.
func (b *Budget) mustSpend(steps, bytes int) {
	if err := b.Spend(steps, bytes); err != nil {
		panic(abortPanic{err})
	}
}

// spendOnSearch charges the budget for the comparisons of a linear search.
func (b *Budget) spendOnSearch(comparisons int) {
	const perStep = 256
	b.scanned += comparisons
	b.mustSpend(b.scanned/perStep, 0)
	b.scanned %= perStep
}

// spendOnMapKey charges the budget for using text as a map key, and returns text.
func (b *Budget) spendOnMapKey(text string) string {
	b.mustSpend(1, 32+len(text))
	return text
}

// spendOnItem charges the budget for one field or element, and checks its depth.
func (b *Budget) spendOnItem(depth, bytes int) error {
	if depth > MaxDepth {
		return errTooDeep
	}
	return b.Spend(1, bytes)
}

// newOutputBuffer returns a buffer sized for the JSON charged to a [ValueBudget], plus punctuation and numbers.
func (b *Budget) newOutputBuffer() []byte {
	return make([]byte, 0, MaxValueBytes-b.bytes+16*(MaxValueItems-b.steps))
}
