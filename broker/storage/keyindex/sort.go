package keyindex

import (
	"math/bits"
	"slices"

	"strandline/internal/background"
	"strandline/internal/cluster"
)

const (
	// sortWithoutYieldMax is the most offsets sorted without yielding: tens of microseconds of work.
	sortWithoutYieldMax = 1 << 10
	// sortYieldInterval is how many offsets are scanned between yields of the CPU.
	sortYieldInterval = 1 << 14
	radixBits         = 8
	// countedSpanMax is the widest range of offsets that is sorted by counting.
	countedSpanMax = 1 << 13
)

// sortOffsets sorts in place and yields the CPU regularly. It partitions the offsets
// by their highest differing bits (radix sort) until the buckets are small or dense.
func sortOffsets(a []cluster.Offset) {
	if len(a) <= sortWithoutYieldMax {
		slices.Sort(a)
		return
	}
	low, high := a[0], a[0]
	for part := range slices.Chunk(a, sortYieldInterval) {
		low, high = min(low, slices.Min(part)), max(high, slices.Max(part))
		background.Yield()
	}
	if high-low < countedSpanMax {
		sortByCounting(a, low)
		return
	}
	shift := bits.Len64(uint64(high-low)) - radixBits
	of := func(o cluster.Offset) int { return int(uint64(o-low) >> shift) }
	var next, end [1 << radixBits]int
	for part := range slices.Chunk(a, sortYieldInterval) {
		for _, o := range part {
			end[of(o)]++
		}
		background.Yield()
	}
	for i := range end {
		if i > 0 {
			next[i] = end[i-1]
		}
		end[i] += next[i]
	}
	begin := next
	for i := range next {
		for next[i] < end[i] {
			if next[i]%(sortYieldInterval/4) == 0 {
				background.Yield()
			}
			o := a[next[i]]
			for to := of(o); to != i; to = of(o) {
				a[next[to]], o = o, a[next[to]]
				next[to]++
			}
			a[next[i]] = o
			next[i]++
		}
	}
	yieldedAt := 0
	for i := range begin {
		sortOffsets(a[begin[i]:end[i]])
		if end[i]-yieldedAt >= sortWithoutYieldMax/2 {
			yieldedAt = end[i]
			background.Yield()
		}
	}
}

// sortByCounting sorts offsets that lie within countedSpanMax of the lowest.
func sortByCounting(a []cluster.Offset, lowest cluster.Offset) {
	var counts [countedSpanMax]int32
	for _, o := range a {
		counts[o-lowest]++
	}
	for i, count := range counts[:] {
		for n := range count {
			a[n] = lowest + cluster.Offset(i)
		}
		a = a[count:]
	}
}
