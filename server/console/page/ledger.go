package page

import (
	"crypto/rand"
	"html/template"
	"strconv"
	"strings"
	"sync"
	"sync/atomic"
	"time"
)

// A ledger forgets its oldest outcomes beyond these limits. It always keeps the newest.
const outcomesMax, outcomeBytesMax = 1000, 32 << 20

// A token names one showing of a form: this process, and the number of the showing.
var (
	tokenPrefix  = rand.Text() + "."
	tokensIssued atomic.Uint64
)

func newToken() string { return tokenPrefix + strconv.FormatUint(tokensIssued.Add(1), 10) }

// outcome is the page with which an action has answered.
type outcome struct {
	id, user string
	sent     time.Time
	// issuedBefore is the number of tokens that existed when the form arrived, so it is no less than the form's own.
	issuedBefore uint64

	// The fields below are complete once done is closed.
	done chan struct{}
	view View // without its Data
	main template.HTML
}

// ledger remembers the forms that were sent.
type ledger struct {
	mu       sync.Mutex
	byID     map[string]*outcome
	finished []*outcome // the oldest first
	bytes    int
	// horizon is the last token of which the ledger may have forgotten a use.
	horizon uint64
}

func newLedger() *ledger { return &ledger{byID: map[string]*outcome{}, horizon: tokensIssued.Load()} }

// sending says whether a form was sent before.
type sending int

const (
	sentFirst sending = iota
	sentAgain
	sentPerhaps // the ledger cannot tell, because the form is older than its memory
)

// begin returns the outcome of the form with this id. Unless the form was sent again, the caller must finish it.
func (l *ledger) begin(id, user, token string, now time.Time) (*outcome, sending) {
	l.mu.Lock()
	defer l.mu.Unlock()
	if o := l.byID[id]; o != nil {
		return o, sentAgain
	}
	o := &outcome{id: id, user: user, sent: now, issuedBefore: tokensIssued.Load(), done: make(chan struct{})}
	l.byID[id] = o
	digits, ours := strings.CutPrefix(token, tokenPrefix)
	number, err := strconv.ParseUint(digits, 10, 64)
	if !ours || err != nil || number <= l.horizon || number > o.issuedBefore {
		return o, sentPerhaps
	}
	return o, sentFirst
}

// finish publishes an outcome's page.
func (l *ledger) finish(o *outcome) {
	l.mu.Lock()
	defer l.mu.Unlock()
	close(o.done)
	l.finished = append(l.finished, o)
	l.bytes += len(o.main)
	for len(l.finished) > outcomesMax || (l.bytes > outcomeBytesMax && len(l.finished) > 1) {
		oldest := l.finished[0]
		l.finished[0] = nil // the slice's array would keep the page alive
		l.finished = l.finished[1:]
		l.bytes -= len(oldest.main)
		l.horizon = max(l.horizon, oldest.issuedBefore)
		delete(l.byID, oldest.id)
	}
}

// find returns one of a user's outcomes, or nil.
func (l *ledger) find(id, user string) *outcome {
	l.mu.Lock()
	defer l.mu.Unlock()
	if o := l.byID[id]; o != nil && o.user == user {
		return o
	}
	return nil
}
