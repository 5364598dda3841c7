package produce

import (
	"context"
	"sync"

	"github.com/twmb/franz-go/pkg/kgo"
)

// inputLine is a record with its input line number. It also serves as the record's Context, so that lineOf can find it
// from the record without a second allocation.
type inputLine struct {
	context.Context
	record     kgo.Record
	number     int
	more       int        // the further lines of a JSON record
	prev, next *inputLine // neighbours in the unackedLines list
}

func lineOf(r *kgo.Record) *inputLine {
	line, _ := r.Context.(*inputLine)
	return line
}

// unackedLines is a linked list of the sent but unacknowledged lines, in input order. A counter could not identify the
// first unacknowledged line, because partitions acknowledge out of order.
type unackedLines struct {
	mu          sync.Mutex
	first, last *inputLine
	latest      int // the number of the last line sent
}

func (l *unackedLines) add(line *inputLine) {
	l.mu.Lock()
	defer l.mu.Unlock()
	if l.last == nil {
		l.first = line
	} else {
		l.last.next = line
	}
	line.prev = l.last
	l.last = line
	l.latest = line.number + line.more
}

// stopAt notes that every record before this line was sent, and that no more will be.
func (l *unackedLines) stopAt(number int) {
	l.mu.Lock()
	defer l.mu.Unlock()
	l.latest = number - 1
}

func (l *unackedLines) remove(line *inputLine) {
	l.mu.Lock()
	defer l.mu.Unlock()
	if line.prev == nil {
		l.first = line.next
	} else {
		line.prev.next = line.next
	}
	if line.next == nil {
		l.last = line.prev
	} else {
		line.next.prev = line.prev
	}
	line.prev, line.next = nil, nil
}

// firstLineNumber returns the number of the first line that is not acknowledged.
func (l *unackedLines) firstLineNumber() int {
	l.mu.Lock()
	defer l.mu.Unlock()
	if l.first != nil {
		return l.first.number
	}
	return l.latest + 1
}

// lineError is a produce error together with its input line. For a rejected batch, that is the line of the first
// record.
type lineError struct {
	error
	line *inputLine
}

func (e *lineError) Unwrap() error { return e.error }
