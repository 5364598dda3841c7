package cluster

// Tenure is a run of a partition's leader epochs that all have the same leader. The epoch can rise without an election,
// as it does when a follower is removed. A leader with a stalled disk learns of that late, and leads on in an earlier
// epoch of its tenure.
type Tenure struct{ First, Last LeaderEpoch }

// TenureUpTo returns the tenure of an epoch, and of the given number of epochs before it.
func TenureUpTo(last, before LeaderEpoch) Tenure { return Tenure{First: last - before, Last: last} }

// Has reports whether an epoch belongs to the tenure.
func (t Tenure) Has(epoch LeaderEpoch) bool { return t.First <= epoch && epoch <= t.Last }
