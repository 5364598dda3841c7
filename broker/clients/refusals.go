package clients

import (
	"slices"
	"time"
)

const (
	// refusalLifetime outlasts the pauses of a client that restarts with a backoff.
	refusalLifetime = time.Hour
	// refusalsMax bounds the remembered refusals. The oldest gives way.
	refusalsMax = 64
)

// Refusal is a request whose version was too old.
type Refusal struct {
	Client  Identity
	API     string
	Version int16
	// NeedsLegacyKey says that compat.legacy.clients would have let the request pass.
	NeedsLegacyKey bool
	At             time.Time
}

// NoteRefusal remembers a refusal, in place of the same client's last one for that API.
func (t *Table) NoteRefusal(r Refusal) {
	t.mu.Lock()
	defer t.mu.Unlock()
	t.refusals = slices.DeleteFunc(
		t.refusals,
		func(old Refusal) bool { return old.Client == r.Client && old.API == r.API },
	)
	if len(t.refusals) == refusalsMax {
		t.refusals = slices.Delete(t.refusals, 0, 1)
	}
	t.refusals = append(t.refusals, r)
}

// Refusals returns those of the last hour, the oldest first.
func (t *Table) Refusals(now time.Time) []Refusal {
	t.mu.Lock()
	defer t.mu.Unlock()
	return slices.DeleteFunc(slices.Clone(t.refusals), func(r Refusal) bool { return now.Sub(r.At) > refusalLifetime })
}
