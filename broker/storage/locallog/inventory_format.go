package locallog

import (
	"bytes"
	"cmp"
	"errors"
	"fmt"
	"hash/crc32"
	"maps"
	"slices"

	"strandline/broker/storage/segment"
	"strandline/internal/cluster"
)

// segmentFile identifies the records of a sealed segment.
type segmentFile struct {
	base  cluster.Offset
	bytes int64
}

func fileOf(s *segment.Segment) segmentFile { return segmentFile{s.Base(), s.Bytes()} }

// filesOf returns the set of the segments' files.
func filesOf(segs []*segment.Segment) map[segmentFile]bool {
	files := make(map[segmentFile]bool, len(segs))
	for _, s := range segs {
		files[fileOf(s)] = true
	}
	return files
}

// inventory maps each listed segment to the base offset of the segment that followed it.
type inventory map[segmentFile]cluster.Offset

const inventoryHeader = "version: 0\n"

var errBadInventory = errors.New("malformed " + InventoryName)

// sorted returns the listed segments in offset order.
func (i inventory) sorted() []segmentFile {
	return slices.SortedFunc(maps.Keys(i), func(a, b segmentFile) int {
		return cmp.Or(cmp.Compare(a.base, b.base), cmp.Compare(a.bytes, b.bytes))
	})
}

// encode returns the contents of the file. The checksum also covers identity (see Config.Identity).
func (i inventory) encode(identity string) []byte {
	text := []byte(inventoryHeader)
	for _, f := range i.sorted() {
		text = fmt.Appendf(text, "%d %d %d\n", f.base, i[f], f.bytes)
	}
	return fmt.Appendf(text, "checksum: %d\n", crc32.Update(identityChecksum(identity), crc32.IEEETable, text))
}

// parseInventory accepts only what encode returns for the same identity.
func parseInventory(data []byte, identity string) (inventory, error) {
	listed := inventory{}
	for line := range bytes.Lines(bytes.TrimPrefix(data, []byte(inventoryHeader))) {
		var f segmentFile
		var next cluster.Offset
		if _, err := fmt.Sscan(string(line), &f.base, &next, &f.bytes); err != nil {
			break
		}
		listed[f] = next
	}
	if !bytes.Equal(data, listed.encode(identity)) {
		return nil, errBadInventory
	}
	return listed, nil
}
