package format

import "fmt"

// ErrTooLarge is the error of a [ValueBudget] that has run out.
var ErrTooLarge = fmt.Errorf("the value is too large: the limits are %d MiB and %d fields and elements", MaxValueBytes>>20, MaxValueItems)

// Budget is what one job may still use. A small input can expand through names, paths,
// repeats, recursion or scales, so a job spends before it allocates. No clock takes part,
// and an input gets the same answer on every machine. A Budget serves one goroutine.
type Budget struct {
	steps, bytes int
	over         error
}

// NewBudget returns a budget that fails with over, which must not be nil.
func NewBudget(steps, bytes int, over error) Budget { return Budget{steps, bytes, over} }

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
	return nil
}
