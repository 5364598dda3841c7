package chaos

import (
	"errors"
	"fmt"
	"os"
	"path"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/twmb/franz-go/pkg/kmsg"

	"strandline/integration/kit/history"
	"strandline/internal/disk"
)

// audit reads every log as a consumer and from each replica's files. It does so for a
// stuck cluster too, since a broken safety rule says more than a timeout.
func (r *run) audit() {
	if r.plan.Transactions {
		r.awaitTransactions()
	}
	r.drainQueues()
	if r.plan.Regrows && !r.stuck {
		for _, scan := range r.scanWholeLogs() {
			r.history.Add(scan)
		}
	}
	for _, p := range r.partitions {
		w := &worker{client: r.admin, run: r, p: p, rng: r.plan.rand(9)}
		w.awaitErasure()
		r.await("auditing "+p.name, w.audit)
	}
	for _, node := range r.nodes {
		r.noticeExit(node)
	}
}

// audit records nothing about the final state unless the partition stood still.
func (w *worker) audit() error {
	if _, err := w.run.checkISRs(); err != nil && !w.run.stuck {
		return err
	}
	w.at = w.p.placement()
	final, err := w.readAll()
	if err != nil {
		return err
	}
	events := []history.Event{final}
	for _, node := range w.at.ISR {
		replica, err := w.readReplica(node)
		if err != nil {
			return fmt.Errorf("the files of node %d: %w", node, err)
		}
		events = append(events, replica)
	}
	lastTiered, err := w.listOffset(w.at, w.p.name, latestTiered)
	if err != nil {
		return err
	}
	if (w.p.name == "tiered" || (w.p.table && !w.p.trimmed)) && lastTiered < final.End/2 && !w.run.stuck {
		return fmt.Errorf("the tier has only reached offset %d of %d", lastTiered, final.End)
	}
	if w.run.plan.Transactions {
		if err := w.auditCommitted(final, events[1:]); err != nil {
			return fmt.Errorf("with read_committed: %w", err)
		}
	}
	if w.p.table && !w.run.stuck {
		scans, err := w.scanTable(final)
		if err != nil {
			return fmt.Errorf("scanning the table: %w", err)
		}
		events = append(events, scans...)
	}
	if start, end, err := w.bounds(); err != nil || start != final.Offset || end != final.End {
		return errors.Join(errors.New("the log changed during the audit"), err)
	}
	for _, e := range append(events, history.Event{Kind: history.TierEnd, End: lastTiered + 1}) {
		e.Partition = w.p.name
		w.run.history.Add(e)
	}
	return nil
}

func (w *worker) bounds() (start, end int64, err error) {
	if start, err = w.listOffset(w.at, w.p.name, earliest); err == nil {
		end, err = w.listOffset(w.at, w.p.name, latest)
	}
	return start, end, err
}

func (w *worker) readAll() (final history.Event, err error) {
	final = history.Event{Kind: history.Final, Node: w.at.Leader}
	if final.Offset, final.End, err = w.bounds(); err == nil {
		final.Records, err = w.readRange(readUncommitted, w.at.Leader, final.Offset, final.End)
	}
	return final, err
}

func (w *worker) readRange(level isolation, node int32, offset, end int64) (all []history.Record, err error) {
	for offset < end {
		records, next, err := w.read(level, node, offset)
		if err != nil {
			return nil, err
		}
		if next == offset {
			return nil, fmt.Errorf("a fetch from node %d at offset %d of %d makes no progress", node, offset, end)
		}
		all, offset = append(all, records...), next
	}
	return all, nil
}

// readReplica reads twice, since retention and compaction go on meanwhile.
func (w *worker) readReplica(node int32) (history.Event, error) {
	fs, dirs := w.cluster.Files(node)
	for _, dir := range dirs {
		dir = path.Join(dir, w.p.name+"-0")
		if _, err := fs.Stat(dir); err != nil {
			continue
		}
		first, firstErr := readSegments(fs, dir)
		time.Sleep(5 * time.Millisecond)
		second, err := readSegments(fs, dir)
		if err == nil && (firstErr != nil || !slices.Equal(first.Records, second.Records)) {
			err = errors.New("they are changing")
		}
		second.Node = node
		return second, err
	}
	return history.Event{}, os.ErrNotExist
}

func readSegments(fs disk.FS, dir string) (history.Event, error) {
	e := history.Event{Kind: history.Replica, Offset: -1, Batches: map[int64]uint32{}}
	names, err := fs.List(dir)
	for _, name := range names {
		if strings.HasSuffix(name, ".swap") {
			return e, fmt.Errorf("%s is being swapped in", name)
		}
		base, err := strconv.ParseInt(strings.TrimSuffix(name, ".log"), 10, 64)
		if err != nil {
			continue
		}
		data, err := disk.ReadFile(fs, path.Join(dir, name))
		if err != nil {
			return e, err
		}
		records, next, err := decode(readUncommitted, &kmsg.FetchResponseTopicPartition{RecordBatches: data}, base)
		if err != nil {
			return e, fmt.Errorf("%s: %w", name, err)
		}
		if base < e.End {
			return e, fmt.Errorf("%s overlaps the segment before, which ends at %d", name, e.End)
		}
		if e.Offset < 0 {
			e.Offset = base
		}
		e.Records, e.End = append(e.Records, records...), next
		addChecksums(e.Batches, data)
	}
	return e, err
}
