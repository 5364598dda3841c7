package registrycoord

import (
	"context"
	"errors"
	"fmt"
	"math"
	"sync"
	"time"

	"strandline/broker/partition"
	"strandline/internal/chans"
	"strandline/internal/cluster"
	"strandline/internal/peer"
	"strandline/metadata/image"
	"strandline/metadata/request"
	"strandline/schema/registry"
)

const (
	// requestTimeout bounds a request. Clients wait about 10 s, and should learn the cause of a failure.
	requestTimeout = 8 * time.Second
	// knownIDCatchUpTimeout is how long ReadByID tries to catch up.
	knownIDCatchUpTimeout = 250 * time.Millisecond
	retryDelayMin         = 10 * time.Millisecond
	retryDelayMax         = 250 * time.Millisecond
)

// ReservedIDsMax is how many ids may have been used without a trace in the store.
const ReservedIDsMax = registry.ReservedIDsMax

// Config configures a Registry.
type Config struct {
	Self  cluster.BrokerID
	Image func() *image.Image
	// CatchUp waits until the image includes every change that the controller had committed before the call.
	CatchUp  func(context.Context) error
	Submit   func(context.Context, request.Request) (request.Result, error)
	NewTopic func(img *image.Image, tiered bool) request.NewTopic
	Mesh     *peer.Mesh
	Replica  func(cluster.TopicPartition) (*partition.Partition, error)
	// HasStore reports whether the cluster uses a store. It fails unless the store is known to be this cluster's.
	HasStore func(context.Context) (bool, error)
	// Attached is set if the cluster takes its schemas from another cluster's object store. Only a branch then takes
	// changes.
	Attached bool
	// Stored returns the end offset of the uploaded records.
	Stored func(cluster.TopicPartition) cluster.Offset
	// Upload starts uploading all records to the object store. It returns the reason that uploads are held up, or "".
	Upload func(context.Context, cluster.TopicPartition) string
	Now    func() time.Time
}

// Registry serves the schema registry on one broker. Its methods may be called concurrently.
type Registry struct {
	cfg Config
	// Channels used as locks, for deciding a change and for replaying the log. deciding is taken first.
	deciding, replaying chan struct{}
	queues              queryQueues

	mu     sync.RWMutex // guards state and replay; writers also hold replaying
	state  *registry.State
	replay replayPosition
}

// New returns a Registry, which immediately starts serving calls from other brokers.
func New(cfg Config) *Registry {
	r := &Registry{
		cfg:       cfg,
		deciding:  make(chan struct{}, 1),
		replaying: make(chan struct{}, 1),
		queues:    newQueryQueues(),
		state:     registry.New(),
	}
	peer.Handle(cfg.Mesh, readMethod, peer.InterBroker,
		func(ctx context.Context, _ peer.Identity, q readRequest) (readResponse, error) {
			return r.readAsLeader(ctx, q)
		})
	peer.Handle(cfg.Mesh, changeMethod, peer.InterBroker,
		func(ctx context.Context, _ peer.Identity, q changeRequest) (changeResponse, error) {
			return r.changeAsLeader(ctx, q), nil
		})
	return r
}

// InUse reports whether the cluster has the registry's topic.
func (r *Registry) InUse() bool {
	_, exists := r.cfg.Image().Topic(cluster.SchemasTopic)
	return exists
}

// Read calls query with the up-to-date state (L1), and returns its error. query must not modify the state. A query that
// parses schemas may be rerun with larger budgets, and only its last run counts.
func (r *Registry) Read(ctx context.Context, query func(*registry.State) error) error {
	if err := retry(ctx, requestTimeout, r.catchUp); err != nil {
		return err
	}
	return r.runQuery(ctx, query)
}

// ReadByID is like Read for a query about one schema id. An id's schema never changes, so an id that this broker
// already knows is served even while the partition has no leader.
func (r *Registry) ReadByID(ctx context.Context, id int, query func(*registry.State) error) error {
	if s, _ := r.current(); s.VersionsWithID(id, true) == nil {
		return r.Read(ctx, query)
	}
	_ = retry(ctx, knownIDCatchUpTimeout, r.catchUp)
	return r.runQuery(ctx, query)
}

// current returns an immutable snapshot of the registry's state, and the log position that it reflects.
func (r *Registry) current() (*registry.State, replayPosition) {
	r.mu.RLock()
	defer r.mu.RUnlock()
	return r.state.WithMirror(r.schemaMirror()), r.replay
}

// schemaMirror returns the name of a mirror that copies schemas, or "".
func (r *Registry) schemaMirror() string {
	for _, m := range r.cfg.Image().Mirrors() {
		if m.Schemas != "" {
			return m.Name
		}
	}
	return ""
}

// SkipIDs makes sure that the next count ids are never given to a new schema.
func (r *Registry) SkipIDs(ctx context.Context, count int) error {
	err := r.cfg.CatchUp(ctx)
	if err == nil {
		_, err = r.cfg.Submit(ctx, request.NoteSchemaID{ID: min(r.cfg.Image().LastSchemaID()+count, math.MaxInt32)})
	}
	return err
}

// SkipReservedIDs is for a start from restored disks. Any reserved id may have been used after the backup, by a schema
// that never reached the store. It retries until it succeeds or ctx ends.
func (r *Registry) SkipReservedIDs(ctx context.Context) error {
	for r.InUse() && r.SkipIDs(ctx, registry.ReservedIDsMax) != nil {
		if !chans.Sleep(ctx, retryDelayMax) {
			return ctx.Err()
		}
	}
	return nil
}

func (r *Registry) runQuery(ctx context.Context, query func(*registry.State) error) error {
	s, _ := r.current()
	return r.queues.run(ctx, s, query)
}

// Change has the leader decide a change, and returns once it is committed.
func (r *Registry) Change(ctx context.Context, c registry.Change) (out registry.Outcome, _ error) {
	if r.cfg.Attached && !r.cfg.Image().IsBranch() {
		return out, registry.Errorf(
			registry.CodeNotPermitted,
			"The registry is read-only, because this cluster is attached to another's object store; change schemas at the source, or run `strandline tier attach --writable` on a new cluster",
		)
	}
	err := retry(ctx, requestTimeout, func(ctx context.Context) error {
		at, exists, err := r.findLeader(ctx)
		if err == nil && !exists {
			// Avoid creating the topic for a change that would be rejected or have no effect.
			var d registry.Decision
			err := r.queues.run(ctx, registry.New().WithMirror(r.schemaMirror()), func(s *registry.State) (err error) {
				d, err = s.Decide(c, registry.IDContext{})
				return err
			})
			out = d.Outcome
			if err != nil || d.Record == nil {
				return err
			}
			return r.createTopic(ctx)
		}
		if err != nil {
			return err
		}
		if !at.Tiered {
			r.tryEnableTiering(ctx)
		}
		v := r.sendChangeToLeader(ctx, changeRequest{at, c})
		switch out = v.Outcome; {
		case v.Refusal != nil:
			return v.Refusal
		case v.Unknown && !c.Op.Idempotent():
			return unavailableError("the change may or may not have been made: " + v.Failure)
		case v.Failure != "":
			return errors.New(v.Failure)
		}
		return nil
	})
	return out, err
}

func unavailableError(cause any) *registry.Error {
	return registry.Errorf(registry.CodeUnavailable, "The schema registry cannot answer now: %v", cause)
}

// retry repeats an attempt until it succeeds, gives a *registry.Error, or runs out of time.
func retry(ctx context.Context, timeout time.Duration, attempt func(context.Context) error) error {
	ctx, cancel := context.WithTimeout(ctx, timeout)
	defer cancel()
	var cause error
	for pause := retryDelayMin; ; pause = min(2*pause, retryDelayMax) {
		err := attempt(ctx)
		if err == nil || errors.As(err, new(*registry.Error)) {
			return err
		}
		if cause == nil || ctx.Err() == nil { // keep the earlier error, which says more than a timeout
			cause = err
		}
		if !chans.Sleep(ctx, pause) {
			return unavailableError(cause)
		}
	}
}

// leadership identifies the leader and the leader epoch of the registry's partition.
type leadership struct {
	Topic  cluster.TopicID     `json:"topic"`
	Leader cluster.BrokerID    `json:"leader"`
	Epoch  cluster.LeaderEpoch `json:"epoch"`
	Tiered bool                `json:"tiered"`
}

func (l leadership) partition() cluster.TopicPartition { return cluster.TopicPartition{Topic: l.Topic} }

// findLeader returns the current leader of the registry's partition, as the controller confirms it.
func (r *Registry) findLeader(ctx context.Context) (at leadership, exists bool, err error) {
	if err := r.cfg.CatchUp(ctx); err != nil {
		return at, false, fmt.Errorf("no controller answers: %w", err)
	}
	var notOwn error
	if !r.InUse() {
		// Check the object store before reading the metadata: a recovery is recorded in the metadata before it claims the
		// store.
		if _, notOwn = r.cfg.HasStore(ctx); notOwn == nil {
			notOwn = r.cfg.CatchUp(ctx)
		}
	}
	img := r.cfg.Image()
	t, exists := img.Topic(cluster.SchemasTopic)
	switch {
	case !exists && notOwn != nil:
		return at, false, unavailableError(notOwn)
	case !exists && img.RecoveryUnfinished():
		return at, false, unavailableError(
			"the store may have schemas of the lost cluster; finish `strandline tier recover --execute`, or give the rest up with --leave-rest",
		)
	case !exists && img.RestoreAwaitsRecovery():
		return at, false, unavailableError(img.RestoreCause() + ", and the store may have later schemas; " +
			"run `strandline tier recover --execute`")
	case !exists:
		return at, false, nil
	case !t.Internal:
		return at, true, unavailableError("a client or an earlier release has made the topic " + cluster.SchemasTopic +
			"; if a recovery made it, recover again with this release, and otherwise copy the records that you need to another topic, and delete it")
	case len(t.Partitions) == 0 || t.Partitions[0].Leader == cluster.NoBroker:
		return at, true, errors.New(cluster.SchemasTopic + " has no leader; see `strandline cluster status`")
	}
	return leadership{t.ID, t.Partitions[0].Leader, t.Partitions[0].LeaderEpoch, t.Tiered}, true, nil
}

// createTopic creates the registry's topic. It returns an error even on success, so that the caller retries its
// request.
func (r *Registry) createTopic(ctx context.Context) error {
	tiered, err := r.cfg.HasStore(ctx)
	if err != nil {
		return err
	}
	result, err := r.cfg.Submit(ctx, request.CreateTopics{
		Topics: []request.NewTopic{r.cfg.NewTopic(r.cfg.Image(), tiered)},
	})
	if created, ok := result.(request.CreateTopicsResult); ok && err == nil {
		err = created.Topics[0].Err
	}
	if err != nil {
		return fmt.Errorf("creating %s: %w", cluster.SchemasTopic, err)
	}
	return errors.New(cluster.SchemasTopic + " is being created")
}

// EnsureTopicTiered blocks until the registry's topic is tiered or known not to exist. A broker with an object store
// calls it at startup, because the topic may predate the store and no later schema change may come to enable tiering.
func (r *Registry) EnsureTopicTiered(ctx context.Context) {
	for pause := retryDelayMax; ctx.Err() == nil; pause = min(2*pause, time.Minute) {
		if t, exists := r.cfg.Image().Topic(cluster.SchemasTopic); !exists || t.Tiered || !t.Internal {
			return
		}
		r.tryEnableTiering(ctx)
		chans.Sleep(ctx, pause)
	}
}

// tryEnableTiering enables tiering for the topic if the cluster has an object store. The next change retries a failure.
func (r *Registry) tryEnableTiering(ctx context.Context) {
	ctx, cancel := context.WithTimeout(ctx, requestTimeout/5)
	defer cancel()
	if has, err := r.cfg.HasStore(ctx); has && err == nil {
		_, _ = r.cfg.Submit(ctx, request.AlterConfigs{Resources: []request.AlterConfig{{
			Kind: request.TopicResource,
			Name: cluster.SchemasTopic,
			Ops:  []request.ConfigOp{{Key: image.RemoteStorageEnableKey, Value: "true"}},
		}}})
	}
}

// callLeader calls another broker. The call ends when the leader changes, since a frozen leader never answers.
func callLeader[Reply any](
	ctx context.Context, r *Registry, at leadership, method string, q any,
) (reply Reply, err error) {
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	go func() { // polls, because a subscription's first delta would list every partition
		for {
			if !chans.Sleep(ctx, retryDelayMax) {
				return
			}
			if _, p, ok := r.cfg.Image().Partition(at.partition()); !ok || p.Leader != at.Leader {
				cancel()
			}
		}
	}()
	reply, err = peer.CallBroker[Reply](ctx, r.cfg.Mesh, at.Leader, method, q)
	if remote := (*peer.RemoteError)(nil); errors.As(err, &remote) && remote.Unserved {
		return reply, fmt.Errorf("broker %d leads %s, and is starting or needs an upgrade: %w",
			at.Leader, cluster.SchemasTopic, err)
	} else if err != nil {
		return reply, fmt.Errorf("broker %d, which leads %s: %w", at.Leader, cluster.SchemasTopic, err)
	}
	return reply, nil
}

// acquireSemaphore takes a slot of a semaphore, and returns the function that releases it.
func acquireSemaphore(ctx context.Context, semaphore chan struct{}) (release func(), _ error) {
	select {
	case semaphore <- struct{}{}:
		return func() { <-semaphore }, nil
	case <-ctx.Done():
		return nil, errors.New("earlier requests take too long")
	}
}
