package history

// Events of `topic erase`.
const (
	// EraseSent: an operator is about to ask for the erasure of Records. From then on they may be missing.
	EraseSent Kind = "erase-sent"
	// EraseProven: the command has succeeded for Records.
	EraseProven Kind = "erase-proven"
	// EraseFailed: the command has failed, and will be repeated. Text says why.
	EraseFailed Kind = "erase-failed"
	// BytesRemain: a file or an object has the bytes of a record whose erasure is proven. Text names it.
	BytesRemain Kind = "bytes-remain"
)

// ErasureWork is what the erasures of a run have done.
type ErasureWork struct {
	Proofs, Failures, Records int
}

// Add adds other to w.
func (w *ErasureWork) Add(other ErasureWork) {
	w.Proofs += other.Proofs
	w.Failures += other.Failures
	w.Records += other.Records
}

func (c *checker) erasureWork() ErasureWork {
	return ErasureWork{len(c.of(EraseProven)), len(c.of(EraseFailed)), len(c.contents(EraseProven))}
}

// noteErasures finds the offsets that an erasure may remove. It also drops trimmed records from their object.
func (c *checker) noteErasures() {
	c.erasable = map[int64]bool{}
	for _, e := range c.of(EraseSent) {
		for _, r := range e.Records {
			c.erasable[r.Offset] = true
		}
	}
	if len(c.erasable) > 0 {
		for offset := range c.highest(DeleteSent) {
			c.erasable[offset] = true
		}
	}
}

// allErasable reports whether an erasure may have removed all offsets in [from, to).
func (c *checker) allErasable(from, to int64) bool {
	for ; from < to; from++ {
		if !c.erasable[from] {
			return false
		}
	}
	return true
}

// checkErasures requires erased records to be gone. The other rules require all other records to stay.
func (c *checker) checkErasures() {
	for _, e := range c.of(BytesRemain) {
		c.fail(StaysErased, "%s", e.Text)
	}
	if len(c.erasable) == 0 {
		return
	}
	for _, proof := range c.of(EraseProven) {
		for _, e := range c.of(Read, ReadCommitted, Final, Replica, Stored, Recovered) {
			if e.At.Before(proof.At) || (!e.Asked.IsZero() && e.Asked.Before(proof.At)) {
				continue
			}
			for _, r := range proof.Records {
				if _, found := search(e.Records, r.Offset); found {
					c.fail(StaysErased, "%s has %v, which was erased at %s", source(e), r, proof.At.Format(timeLayout))
				}
			}
		}
	}
	// A swap counts for a recovery, also without its manifest or its proof (inventory N5).
	for _, stored := range c.of(Stored) {
		for _, got := range c.of(Recovered) {
			for _, r := range got.Within(stored).Records {
				if _, found := search(stored.Records, r.Offset); !found {
					c.fail(StaysErased, "%s has %v, which the catalog's objects lacked", source(got), r)
				}
			}
		}
	}
}
