package consume

import (
	"io"
	"os"

	"github.com/twmb/franz-go/pkg/kgo"

	ops "strandline/admin/consume"
	"strandline/admin/progress"
)

// searchProgress shows on a terminal how far a search has come. A nil one shows nothing.
type searchProgress struct {
	bar         *progress.Bar
	unread      map[int32][]ops.Range
	done, total int64 // offsets
}

// showProgress sets f.progress for a search. It returns where to print records, and the function that erases the bar.
func (f *consumeFlags) showProgress() (stdout io.Writer, stop func()) {
	if f.searcher == nil || progress.TerminalColumns(os.Stderr) == 0 {
		return progress.StdoutForRecords(), func() {}
	}
	bar := progress.Start(os.Stderr, "record", 0)
	f.progress = &searchProgress{bar: bar}
	f.Stderr = bar // notes erase the bar first
	return bar.StdoutForRecords(), bar.Stop
}

// expect begins a read of some rising ranges of each partition.
func (p *searchProgress) expect(ranges map[int32][]ops.Range) {
	if p == nil {
		return
	}
	p.unread, p.total = map[int32][]ops.Range{}, p.done
	for partition, parts := range ranges {
		for _, r := range parts {
			p.unread[partition] = append(p.unread[partition], r)
			p.total += r.End - r.From
		}
	}
}

// advance counts a poll that has been scanned.
func (p *searchProgress) advance(fetches kgo.Fetches) {
	if p == nil {
		return
	}
	for r := range fetches.RecordsAll() {
		p.bar.Bytes.Add(int64(len(r.Value)))
		unread := p.unread[r.Partition]
		for len(unread) > 0 && unread[0].From <= r.Offset {
			next := min(r.Offset+1, unread[0].End)
			p.done += next - unread[0].From
			unread[0].From = next
			if next == unread[0].End {
				unread = unread[1:]
			}
		}
		p.unread[r.Partition] = unread
	}
	p.bar.Items.Store(p.done)
	p.bar.Total.Store(int64(float64(p.bar.Bytes.Load()) * float64(p.total) / float64(max(p.done, 1)))) // at the mean size
}

// finish erases the bar of a search that has caught up, and now waits for new records.
func (p *searchProgress) finish() {
	if p != nil {
		p.bar.Stop()
	}
}
