package rules

import "hash/maphash"

// Content is what a row shares with its record besides its place and key. The table may lack either part.
type Content struct {
	TimestampMs  int64
	HasTimestamp bool
	Value        []byte // nil if the value was split into columns
}

// Difference is a way in which a latest-value table differs from the log before its position.
type Difference int8

const (
	same Difference = iota
	// RowWithoutRecord is a row whose key has no record at the row's offset or later.
	RowWithoutRecord
	// RecordWithoutRow is a key's last record, which is no deletion, although the table lacks the key.
	RecordWithoutRow
	// OtherRecord is a record that the table should have in place of its key's row.
	OtherRecord
)

// ComparisonScope says what a Comparison covers.
type ComparisonScope struct {
	Partition int32
	// The table has read the offsets from From up to To, and the log starts no later than From.
	From, To int64
	// Edited says that another engine has deleted or updated rows. A missing row or another value then proves nothing.
	Edited bool
	// KeysMax bounds the memory (U5).
	KeysMax int
}

// Comparison checks U1 for one partition against the log (U8). It takes the keys in shares that fit into memory. For
// each share, give it all rows, and then the records from From on, until it is Settled or the log ends.
type Comparison struct {
	ComparisonScope
	seeds         [2]maphash.Seed
	share, shares uint64
	keys          map[keyHash]comparedKey
	differing     int
}

type comparedKey struct {
	offset, timestampMs int64
	valueHash           uint64 // 0 if unknown
	hasTimestamp        bool
	difference          Difference
}

func NewComparison(scope ComparisonScope) *Comparison {
	seeds := [2]maphash.Seed{maphash.MakeSeed(), maphash.MakeSeed()}
	return &Comparison{ComparisonScope: scope, seeds: seeds, shares: 1, keys: map[keyHash]comparedKey{}}
}

// Reset forgets the rows and records of the present share.
func (c *Comparison) Reset() {
	clear(c.keys)
	c.differing = 0
}

// Overflowed reports whether the share has too many keys. The comparison then ignores all input until NextShare.
func (c *Comparison) Overflowed() bool { return len(c.keys) > c.KeysMax }

// NextShare reports whether a share is left, and turns to it. After an overflow, it starts over with smaller shares.
func (c *Comparison) NextShare() bool {
	c.share++
	if c.Overflowed() {
		c.share = 0
		c.shares *= 2
	}
	c.Reset()
	return c.share < c.shares
}

func (c *Comparison) hash(r Row) (_ keyHash, covered bool) {
	if r.Partition != c.Partition || r.Key == nil || c.Overflowed() {
		return keyHash{}, false
	}
	hash := keyHash{maphash.Bytes(c.seeds[0], r.Key), maphash.Bytes(c.seeds[1], r.Key)}
	return hash, hash[0]%c.shares == c.share
}

func (c *Comparison) hashValue(value []byte) uint64 { return maphash.Bytes(c.seeds[0], value) | 1 }

func (c *Comparison) forget(hash keyHash) {
	if c.keys[hash].difference != same {
		c.differing--
	}
	delete(c.keys, hash)
}

func (c *Comparison) set(hash keyHash, key comparedKey) {
	c.forget(hash)
	c.keys[hash] = key
	if key.difference != same {
		c.differing++
	}
}

// AddRow notes a row of the table.
func (c *Comparison) AddRow(r Row, content Content) {
	hash, covered := c.hash(r)
	if !covered {
		return
	}
	key := comparedKey{offset: r.Offset, timestampMs: content.TimestampMs, hasTimestamp: content.HasTimestamp}
	if content.Value != nil && !c.Edited {
		key.valueHash = c.hashValue(content.Value)
	}
	if r.Offset >= c.From {
		key.difference = RowWithoutRecord // until its record comes
	}
	c.set(hash, key)
}

// AddRecord notes a committed record of the log. It calls deletes only if it must know whether the record is a deletion.
func (c *Comparison) AddRecord(r Row, content Content, deletes func() (bool, error)) error {
	hash, covered := c.hash(r)
	if !covered {
		return nil
	}
	key, known := c.keys[hash]
	hasRow := known && key.difference != RecordWithoutRow
	switch {
	case r.Offset >= c.To: // the table has yet to read this record, which puts its key right
		c.forget(hash)
	case hasRow && r.Offset < key.offset:
	case hasRow:
		key.difference = OtherRecord
		if c.isRecordOf(key, r, content) {
			key.difference = same
		}
		c.set(hash, key)
	case !c.Edited:
		deleted, err := deletes()
		if err != nil {
			return err
		}
		c.forget(hash)
		if !deleted {
			c.set(hash, comparedKey{offset: r.Offset, difference: RecordWithoutRow})
		}
	}
	return nil
}

func (c *Comparison) isRecordOf(row comparedKey, r Row, content Content) bool {
	sameTime := !row.hasTimestamp || row.timestampMs == content.TimestampMs
	sameValue := row.valueHash == 0 || row.valueHash == c.hashValue(content.Value)
	return row.offset == r.Offset && sameTime && sameValue
}

// Truncate notes a record that deletes all earlier rows of the partition.
func (c *Comparison) Truncate() {
	if c.Overflowed() {
		return
	}
	for hash, key := range c.keys {
		if key.difference == RecordWithoutRow {
			c.forget(hash)
		}
	}
}

// Settled reports whether the records from the offset next on cannot change the share's result.
func (c *Comparison) Settled(next int64) bool {
	return c.Overflowed() || (next >= c.To && c.differing == 0)
}

// Gaps returns what the share's differences show, once the log was read up to end. Compaction removes a record only for
// a later one of its key. So a row without a record was cut from the log, unless its tombstone may be gone too.
func (c *Comparison) Gaps(end int64, hasEveryTombstone bool) Gaps {
	if c.Overflowed() || c.differing == 0 {
		return nil
	}
	first, cut := c.To, hasEveryTombstone
	for _, key := range c.keys {
		if key.difference != same {
			first = min(first, max(key.offset, c.From))
			cut = cut || key.difference != RowWithoutRecord
		}
	}
	if !cut {
		return Gaps{{Cause: Removed, Partition: c.Partition, Offset: first, Resume: end}}
	}
	return Gaps{{Cause: Truncated, Partition: c.Partition, Offset: c.To, Resume: first, Compared: true}}
}
