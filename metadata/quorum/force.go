package quorum

import (
	"encoding/binary"
	"fmt"
	"time"

	"github.com/hashicorp/raft"

	"strandline/metadata/store"
)

// forcedTermGap keeps the terms after Force apart from those that the lost voters may have used.
const forcedTermGap = 1000

// forcedIndexKey is where the stable store keeps the index of the last command that Force wrote. Raft ignores it.
var forcedIndexKey = []byte("ForcedIndex")

// StoredLog describes the log of a server that has not started.
type StoredLog struct {
	// Servers is the latest membership, committed or not. Raft would start with it.
	Servers []Server
	// AppendedAt is when a leader wrote the last entry. It is zero if that is unknown.
	AppendedAt time.Time
}

// ReadLog passes the commands that the Machine lacks to visit, committed or not. It changes nothing.
func (q *Quorum) ReadLog(visit func(index, term uint64, data []byte) error) (l StoredLog, _ error) {
	_, snapshot, _, err := q.snaps.newest()
	if err != nil {
		return l, err
	}
	for _, s := range snapshot.Configuration {
		l.Servers = append(l.Servers, Server{ID: s.ID, Voter: s.Voter})
	}
	applied := q.cfg.Machine.Applied()
	err = q.eachEntry(0, q.logs.last, func(e *raft.Log) error {
		l.AppendedAt = e.AppendedAt
		switch {
		case e.Type == raft.LogConfiguration && e.Index > snapshot.Index:
			l.Servers = serversOf(raft.DecodeConfiguration(e.Data))
		case e.Type == raft.LogCommand && e.Index > applied:
			return visit(e.Index, e.Term, e.Data)
		}
		return nil
	})
	return l, err
}

// eachEntry visits the stored entries above one index, up to and including another.
func (q *Quorum) eachEntry(above, through uint64, visit func(*raft.Log) error) error {
	for index := max(above+1, q.logs.first); index <= through; index++ {
		var e raft.Log
		if err := q.logs.GetLog(index, &e); err != nil {
			return fmt.Errorf("raft log entry %d: %w", index, err)
		}
		if err := visit(&e); err != nil {
			return err
		}
	}
	return nil
}

// Force makes this server the only member, which commits every entry in its log (Q10). command returns the first
// command of the new term. The Quorum can only be closed afterwards.
func (q *Quorum) Force(now time.Time, command func(index, term uint64) ([]byte, error)) error {
	term, err := q.logs.GetUint64(termKey)
	if err != nil {
		return err
	}
	term += forcedTermGap
	_, snapshot, _, err := q.snaps.newest()
	if err != nil {
		return err
	}
	var entries []raft.Log
	// A received snapshot can hold commands that the log lacks. Their indexes must not be used again, and Raft allows no
	// gap. A new member gets those commands with the snapshot.
	for index := max(q.logs.last, snapshot.Index) + 1; index <= q.stored; index++ {
		entries = append(entries, raft.Log{Index: index, Type: raft.LogNoop})
	}
	membership := raft.EncodeConfiguration(configuration([]Server{{ID: q.cfg.ID, Voter: true}}))
	entries = append(entries, raft.Log{Index: q.stored + 1, Type: raft.LogConfiguration, Data: membership})
	last := raft.Log{Index: q.stored + 2, Type: raft.LogCommand}
	if last.Data, err = command(last.Index, term); err != nil {
		return err
	}
	return q.logs.commit(func(b *store.Batch) {
		b.Set(store.RaftStableKey(termKey), binary.BigEndian.AppendUint64(nil, term))
		b.Set(store.RaftStableKey(forcedIndexKey), binary.BigEndian.AppendUint64(nil, last.Index))
		for _, e := range append(entries, last) {
			e.Term, e.AppendedAt = term, now
			b.Set(store.RaftLogKey(e.Index), appendEntry(nil, &e))
		}
	})
}

// applyForcedEntries applies what Force has committed. Raft would do that only after its first election, and until then
// the node could not tell which servers it must keep out.
func (q *Quorum) applyForcedEntries() error {
	forced, err := q.logs.GetUint64(forcedIndexKey)
	if err != nil {
		return err
	}
	return q.eachEntry(q.cfg.Machine.Applied(), forced, func(e *raft.Log) error {
		if e.Type == raft.LogCommand {
			q.cfg.Machine.Apply(e.Index, e.Term, e.Data)
		}
		return nil
	})
}
