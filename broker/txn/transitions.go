package txn

import (
	"slices"
	"time"

	"strandline/internal/cluster"
)

// TransitionEnv holds the inputs of a state transition that do not come from the request.
type TransitionEnv struct {
	Now time.Time // the time to store
	// Version is the cluster's transaction.version.
	Version int16
	// FreshID is an unused producer id, or NoProducerID. See ErrNeedProducerID.
	FreshID cluster.ProducerID
	// FirstCurrentID is the lowest producer id whose state cannot have gone back in time, as after a restore of disks.
	FirstCurrentID cluster.ProducerID
	// OlderConnection says that the ongoing transaction was served on a newer connection than the request's.
	OlderConnection bool
}

// predatesRestore reports whether a producer id may have used later epochs than its state shows. Partitions would drop
// new batches with such an epoch as duplicates, so the id is replaced instead of getting its next epoch.
func (env TransitionEnv) predatesRestore(id cluster.ProducerID) bool { return id < env.FirstCurrentID }

// Result is the outcome of applying a request to a transactional id.
type Result struct {
	// Next is the id's state after the request.
	Next Metadata
	// Changed means that Next must be committed before the client gets an answer.
	Changed bool
	// Err is the error for the client. If Changed is true, Err is nil or ErrConcurrent.
	Err error
}

func (m Metadata) unchangedResult(err error) Result { return Result{Next: m, Err: err} }

func (m Metadata) changedResult(env TransitionEnv) Result {
	m.UpdateMs = env.Now.UnixMilli()
	return Result{Next: m, Changed: true}
}

// Init starts a new instance of the producer, if p is NoProducer, or gives the current
// instance a new epoch (KIP-360). An ongoing transaction is aborted first: the result then
// has ErrConcurrent, and the request must run again.
func (m Metadata) Init(env TransitionEnv, p Producer, timeoutMs int32) Result {
	if !m.Known() {
		p = NoProducer // the transactional id has expired, so the producer starts afresh
	}
	retry := m.State != Ongoing && m.isPreviousEpoch(p)
	switch {
	case m.State.Completing():
		return m.unchangedResult(ErrConcurrent)
	// Fence an older instance. A retry after a lost response also names the previous epoch, and must not be fenced.
	case p != NoProducer && !retry && m.checkProducer(p) != nil:
		return m.unchangedResult(ErrProducerFenced)
	case m.State == Ongoing:
		step := m.Fence(env)
		step.Next.LastEpoch, step.Err = p.Epoch, ErrConcurrent
		return step
	}
	next := m
	next.State = Empty
	next.TimeoutMs = timeoutMs
	next.StartMs = -1
	next.LastEpoch = p.Epoch
	keepsID := m.Known() && !env.predatesRestore(m.Producer.ID)
	switch {
	case keepsID && retry && m.Producer.Epoch <= LastClientEpoch:
	case keepsID && m.Producer.Epoch < LastClientEpoch:
		next.Producer.Epoch++
	case env.FreshID == cluster.NoProducerID:
		return m.unchangedResult(ErrNeedProducerID)
	default:
		next = next.withNewProducerID(env.FreshID)
	}
	return next.changedResult(env)
}

// isPreviousEpoch reports whether p is the current producer as it was before its latest epoch bump.
func (m Metadata) isPreviousEpoch(p Producer) bool {
	if p.Epoch < 0 || p.Epoch != m.LastEpoch {
		return false
	}
	if m.Producer.Epoch == 0 {
		return p.ID == m.PreviousID
	}
	return p.ID == m.Producer.ID
}

// withNewProducerID replaces a producer id that has no usable epoch left.
func (m Metadata) withNewProducerID(id cluster.ProducerID) Metadata {
	m.PreviousID = m.Producer.ID
	m.Producer = Producer{ID: id}
	m.NextID = cluster.NoProducerID
	return m
}

// checkProducer refuses every producer but the current instance.
func (m Metadata) checkProducer(p Producer) error {
	switch {
	case !m.Known() || p.ID != m.Producer.ID:
		return ErrInvalidProducerIDMapping
	case p.Epoch != m.Producer.Epoch || p.Epoch > LastClientEpoch:
		return ErrProducerFenced
	}
	return nil
}

// Add adds partitions to the transaction, and begins one if none is ongoing.
func (m Metadata) Add(env TransitionEnv, p Producer, version int16, partitions []Partition) Result {
	if m.State.Completing() { // checked first, because the producer may already use NextID
		return m.unchangedResult(ErrConcurrent)
	}
	if err := m.checkProducer(p); err != nil {
		return m.unchangedResult(err)
	}
	if slices.ContainsFunc(partitions, Partition.hasOverlongTopic) {
		return m.unchangedResult(errOverlongTopic)
	}
	if m.State != Ongoing {
		m.State, m.StartMs = Ongoing, env.Now.UnixMilli()
	} else if !slices.ContainsFunc(partitions, func(p Partition) bool { return !m.Has(p) }) {
		return m.unchangedResult(nil)
	}
	m.Partitions, m.Version = sortedPartitions(slices.Concat(m.Partitions, partitions)), version
	return m.changedResult(env)
}

func sortedPartitions(partitions []Partition) []Partition {
	slices.SortFunc(partitions, comparePartitions)
	return slices.Compact(partitions)
}

// Verify succeeds if the producer may write to the transaction's partitions. The caller checks each with Has.
func (m Metadata) Verify(p Producer) Result {
	err := m.checkProducer(p)
	if err == nil && m.State.Completing() {
		err = ErrConcurrent
	}
	return m.unchangedResult(err)
}

// End commits or aborts the transaction. A retry succeeds without a change.
func (m Metadata) End(env TransitionEnv, p Producer, version int16, commit bool) Result {
	if version >= Version2 {
		return m.endWithNewEpoch(env, p, commit)
	}
	switch step := m.Verify(p); {
	case step.Err != nil, m.endedWith(commit):
		return step
	case m.State != Ongoing:
		return m.unchangedResult(ErrInvalidState)
	// Transactions of this version share an epoch. The request may have been held up while the client repeated it, and
	// would then end the next transaction halfway (KAFKA-17754).
	case env.OlderConnection:
		return m.unchangedResult(ErrAbandonedConnection)
	}
	return m.withDecision(version, commit).changedResult(env)
}

func (m Metadata) endedWith(commit bool) bool {
	return (commit && m.State == CompleteCommit) || (!commit && m.State == CompleteAbort)
}

func (m Metadata) withDecision(version int16, commit bool) Metadata {
	m.State, m.Version = PrepareAbort, version
	if commit {
		m.State = PrepareCommit
	}
	return m
}

// endWithNewEpoch implements End for transaction version 2 (KIP-890). It allows an abort when no transaction is
// ongoing, because a client cannot know whether a failed produce began one.
func (m Metadata) endWithNewEpoch(env TransitionEnv, p Producer, commit bool) Result {
	needsID := p.Epoch == LastClientEpoch || env.predatesRestore(p.ID)
	switch err := m.checkProducer(p); {
	case m.State.Completing():
		return m.unchangedResult(ErrConcurrent)
	// The end of a transaction raises the epoch. So the previous epoch marks a retry, which must end no further one.
	case m.State != Empty && m.State != Ongoing && m.isPreviousEpoch(p):
		return m.handleRepeatedEnd(env, commit)
	case err != nil:
		return m.unchangedResult(err)
	case commit && m.State != Ongoing:
		return m.unchangedResult(ErrInvalidState)
	case needsID && env.FreshID == cluster.NoProducerID:
		return m.unchangedResult(ErrNeedProducerID)
	case needsID:
		m.NextID = env.FreshID
	}
	if m.State != Ongoing {
		m.StartMs = env.Now.UnixMilli()
	}
	m.LastEpoch = p.Epoch
	m.Producer.Epoch++
	return m.withDecision(Version2, commit).changedResult(env)
}

// handleRepeatedEnd handles End for a transaction that has already ended, by an earlier
// request or by a timeout.
func (m Metadata) handleRepeatedEnd(env TransitionEnv, commit bool) Result {
	switch {
	case commit && m.State == CompleteAbort:
		// The coordinator has aborted the transaction. Clients recover from being fenced, but
		// treat an invalid state as fatal (KAFKA-20785).
		return m.unchangedResult(ErrProducerFenced)
	case !m.endedWith(commit):
		return m.unchangedResult(ErrInvalidState)
	case m.Producer.Epoch <= LastClientEpoch && !env.predatesRestore(m.Producer.ID):
		return m.unchangedResult(nil)
	case env.FreshID == cluster.NoProducerID:
		return m.unchangedResult(ErrNeedProducerID)
	}
	return m.withNewProducerID(env.FreshID).changedResult(env) // the timeout's abort has left no usable epoch
}

// Fence aborts an ongoing transaction and bumps the producer epoch, so that partitions reject the producer's late
// writes. Under transaction version 2 the producer can recover through End or Init.
func (m Metadata) Fence(env TransitionEnv) Result {
	if m.State != Ongoing {
		return m.unchangedResult(nil)
	}
	version := int16(0)
	m.LastEpoch = cluster.NoProducerEpoch
	if max(env.Version, m.Version) >= Version2 {
		version, m.LastEpoch = Version2, m.Producer.Epoch
	}
	m.Producer.Epoch = min(m.Producer.Epoch, LastClientEpoch) + 1
	return m.withDecision(version, false).changedResult(env)
}

// Complete records that all markers of a decided transaction are committed.
func (m Metadata) Complete(env TransitionEnv) Result {
	switch m.State {
	case PrepareCommit:
		m.State = CompleteCommit
	case PrepareAbort:
		m.State = CompleteAbort
	default:
		return m.unchangedResult(nil)
	}
	m.Partitions = nil
	if m.NextID != cluster.NoProducerID {
		m = m.withNewProducerID(m.NextID)
	}
	return m.changedResult(env)
}
