package quorum

// Term returns Raft's current term.
func (q *Quorum) Term() uint64 { return q.raft.CurrentTerm() }

// Lone reports whether the quorum has a single member.
func (q *Quorum) Lone() bool { return len(q.raft.GetConfiguration().Configuration().Servers) == 1 }
