package chaos

import (
	"math/rand/v2"
	"strconv"
	"time"

	"strandline/integration/kit/history"
	"strandline/metadata/config"
)

const (
	replicationFactor = 3
	sessionTimeout    = 2 * time.Second
	offsetsTopic      = "__consumer_offsets"
	transactionsTopic = "__transaction_state"
)

// Plan is what a seed decides before the run. A caller may change it.
type Plan struct {
	Seed uint64
	// Nodes 1 to Voters vote, and the others observe.
	Nodes, Voters int32
	// Grows starts node 1 as a lone broker, and adds the others under load.
	Grows bool
	// Resizes starts only the voters. Under load it adds the others, rebalances, and retires a voter.
	Resizes bool
	// Flushed gives every topic flush.messages=1, so any number of machines may lose power.
	Flushed bool
	// Blackouts lets any number of machines lose power although topics are not flushed.
	// Those topics may lose records, but their replicas and tiers must agree again.
	Blackouts bool
	// Recreates gives each topic a deleted predecessor of the same name.
	Recreates bool
	// Transactions adds transactional producers and read_committed consumers.
	Transactions bool
	// Tables replaces the topics with ones that are compacted in the tier.
	Tables bool
	// WholeLogs has the replicas of tables keep and compact their logs, instead of following the floor.
	WholeLogs bool
	// Regrows leaves one table. Its episodes take the store down, and make tails that must become whole again.
	Regrows bool
	// Buckets puts nodes and clients into zones, and makes bucket topics. It needs a BucketCluster.
	Buckets bool
	// Queues adds share groups, their consumers, and a topic for their dead letters.
	Queues bool
	// Lost replaces the topics with tiered ones, for RunLoss.
	Lost bool
	// Erases replaces the topics with tiered ones whose records an operator erases, for RunErasures.
	Erases bool
	// Journal turns the journal on, in a plan with Lost or Erases.
	Journal bool
	// Cuts leaves one plain topic, for RunCuts.
	Cuts bool
	// Attached adds a topic with retention to those of Lost, for RunAttach.
	Attached bool
	// Mirrored replaces the topics with those of RunMirror.
	Mirrored bool
	// Moves starts only the voters. Its episodes add the others, rebalance and drain.
	Moves bool
	// Handovers adds producers that retry without idempotence. Its episodes are planned operations, without faults. It
	// needs a HandoverCluster.
	Handovers bool
	// Interrupts changes the episodes of Handovers: a fault strikes at a step of each handover.
	Interrupts bool
	// SeveralFetchers raises and changes num.replica.fetchers, and breaks single connections of followers.
	SeveralFetchers bool
	// SteadyClocks rules out clock jumps, so that waits can be checked.
	SteadyClocks bool
	// Episodes is the number of rounds of faults, of about four seconds each.
	Episodes int
	// Pace is the mean pause of a client between two rounds of requests.
	Pace time.Duration
	// RecoveryTimeout is how long a healed cluster may take to recover.
	RecoveryTimeout time.Duration
	// Scenario, if set, is the only pattern of faults, provided that the cluster supports it.
	Scenario string
}

// NewPlan returns the plan of a seed.
func NewPlan(seed uint64) Plan {
	p := Plan{Seed: seed, Voters: 3, Episodes: 5, Pace: 400 * time.Millisecond, RecoveryTimeout: time.Minute}
	r := p.rand(0)
	p.Nodes = pick[int32](r, 3, 3, 3, 4, 4, 5)
	if p.Nodes == 5 {
		p.Voters = pick[int32](r, 3, 5)
	}
	p.Grows, p.Flushed, p.Recreates = r.IntN(6) == 0, r.IntN(4) == 0, r.IntN(6) == 0
	p.Blackouts = !p.Flushed && r.IntN(5) == 0
	p.Transactions = r.IntN(5) > 0
	p.SeveralFetchers = HasSeveralFetchers(seed)
	p.WholeLogs = hasWholeLogs(seed)
	return p
}

// Settings returns the broker configuration that the schedule's timing relies on.
func (p Plan) Settings() map[string]string {
	internalSegmentBytes := pick(p.rand(6), "4096", "16384", "1048576") // the small ones get compacted
	cleanerBackoff := "2000"
	if p.Tables {
		cleanerBackoff = "500"
	}
	settings := map[string]string{
		"broker.session.timeout.ms":                     strconv.Itoa(int(sessionTimeout.Milliseconds())),
		"broker.heartbeat.interval.ms":                  "400",
		"disk.hang.timeout.ms":                          "2200",
		"replica.lag.time.max.ms":                       "1500",
		"replica.high.watermark.checkpoint.interval.ms": "2000",
		"log.flush.offset.checkpoint.interval.ms":       "3000",
		"log.retention.check.interval.ms":               "1000",
		"log.initial.task.delay.ms":                     "500",
		"log.segment.delete.delay.ms":                   "500",
		"log.cleaner.backoff.ms":                        cleanerBackoff,
		"log.cleaner.dedupe.buffer.size":                "1048576",
		"log.message.timestamp.after.max.ms":            "86400000",
		"log.remote.storage.enable":                     "false",
		"remote.log.manager.task.interval.ms":           "1000",
		"remote.manifest.interval.ms":                   "1000",
		"remote.object.delete.delay.ms":                 "1000",
		"remote.upload.deadline.ms":                     "8000",
		"offsets.topic.num.partitions":                  "1",
		"offsets.topic.segment.bytes":                   internalSegmentBytes,
		"offsets.commit.timeout.ms":                     "1000",
		"auto.create.topics.enable":                     "false",

		"transaction.state.log.num.partitions":                        "1",
		"transaction.state.log.segment.bytes":                         internalSegmentBytes,
		"transaction.abort.timed.out.transaction.cleanup.interval.ms": "500",
		"transaction.remove.expired.transaction.cleanup.interval.ms":  "2000",
		"transactional.id.expiration.ms":                              "10000",
	}
	if p.Cuts { // the coordinator must remember outcomes through a restart
		delete(settings, "transactional.id.expiration.ms")
	}
	if p.Handovers && !p.Interrupts {
		for _, key := range []string{"broker.session.timeout.ms", "disk.hang.timeout.ms", "replica.lag.time.max.ms"} {
			settings[key] = strainTimeoutMs
		}
	}
	if p.SeveralFetchers {
		settings[fetchersKey] = "3"
	}
	if p.freezes() {
		settings["remote.recovery.window.ms"] = "3600000"
	}
	if p.Journal {
		addJournalSettings(settings)
	}
	if p.Journal && p.Erases { // a window that is set would delay each proof, unlike a bucket's default one
		delete(settings, config.RecoveryWindowKey)
		settings["remote.store.url"] = "s3://simulated"
	}
	return settings
}

// rand returns one of the seed's independent streams.
func (p Plan) rand(stream int) *rand.Rand {
	return rand.New(rand.NewPCG(p.Seed, uint64(stream)*0x9E3779B97F4A7C15))
}

func pick[T any](r *rand.Rand, among ...T) T { return among[r.IntN(len(among))] }

func upTo(r *rand.Rand, d time.Duration) time.Duration { return time.Duration(r.Int64N(int64(d))) }

// topic describes a topic of the workload. Each has one partition.
type topic struct {
	name string
	// trimmed topics get DeleteRecords. The others keep all evidence for the audit.
	tiered, compacted, flushed, trimmed, unclean bool
	// keptLocally leaves the uploaded segments of a tiered topic on the disks.
	keptLocally bool
	// expires gives the topic a retention.ms that a long fault outlasts.
	expires bool
	// A table starts as tiered and compacted say, and then makes the switches. It has
	// max.compaction.lag.ms if it erases.
	table, erases bool
	switches      []setting
	// A topic starts with write.path=bucket or direct, and switches to and fro if it flips.
	bucket, flips bool
	// conversion, if set, makes brokers change the batches.
	conversion setting
}

func (t topic) keyed() bool { return t.compacted || t.table }

func (p Plan) topics() []topic {
	if p.Buckets {
		p.Buckets = false
		return p.withWritePaths(p.topics())
	}
	if p.Queues {
		p.Queues = false
		return append(p.topics(), topic{name: history.DeadLetterTopic, flushed: p.Blackouts})
	}
	if p.Cuts {
		return []topic{{name: "plain"}}
	}
	if p.Handovers {
		return []topic{{name: "plain"}, {name: "tiered", tiered: true}, {name: "flushed", flushed: true}}
	}
	if p.Mirrored {
		return p.mirroredTopics()
	}
	if p.Attached {
		return append(p.lostTopics(), topic{name: "expiring", tiered: true, expires: true})
	}
	if p.Erases {
		return p.erasedTopics()
	}
	if p.Lost {
		return p.lostTopics()
	}
	if p.Regrows {
		return p.tables()[:2]
	}
	if p.Tables {
		return p.tables()
	}
	if p.Scenario == lostBasisScenario.name {
		return []topic{{name: "plain"}, {name: "unclean", unclean: true, compacted: true}}
	}
	r := p.rand(1)
	extra := r.IntN(4)
	return []topic{
		{name: "plain"},
		{name: "tiered", tiered: true},
		{name: "compacted", compacted: true},
		{name: "flushed", flushed: true, tiered: extra == 0, compacted: extra == 1},
		{name: "trimmed", trimmed: true, tiered: r.IntN(2) == 0},
		{name: "unclean", unclean: true, tiered: extra < 2, compacted: extra == 2, trimmed: extra%2 == 1},
	}
}

func (p Plan) internalTopics() []topic {
	topics := []topic{{name: offsetsTopic, compacted: true}}
	if p.Transactions {
		topics = append(topics, topic{name: transactionsTopic, compacted: true})
	}
	return topics
}

func (t topic) internal() bool { return t.name == offsetsTopic || t.name == transactionsTopic }

// mayLose reports whether a topic's records expire, or the faults go beyond what its settings cover.
func (p Plan) mayLose(t topic) bool { return t.unclean || t.expires || (p.Blackouts && !t.flushed) }

func (p Plan) configOf(t topic) map[string]string {
	c := map[string]string{"min.insync.replicas": "2", "internal.segment.bytes": "8192", "index.interval.bytes": "512"}
	if t.tiered {
		c["remote.storage.enable"], c["internal.segment.bytes"], c["local.retention.bytes"] = "true", "2048", "2048"
	}
	if t.keptLocally {
		delete(c, "local.retention.bytes")
	}
	if p.Journal && t.name == "tiered" { // so its unsaved records outlast several leaders
		c["internal.segment.bytes"] = "8192"
	}
	if t.compacted {
		c["cleanup.policy"], c["internal.segment.bytes"] = "compact", "2048"
		c["min.cleanable.dirty.ratio"], c["delete.retention.ms"] = "0.1", "1000"
	}
	if t.table {
		p.configureTable(t, c)
	}
	if p.Mirrored && !p.dropsTombstonesEarly() {
		delete(c, "delete.retention.ms")
	}
	if p.Scenario == lostBasisScenario.name { // a missed tombstone would make the follower copy the log anyway
		delete(c, "delete.retention.ms")
	}
	if t.expires {
		c["retention.ms"] = "8000"
	}
	if t.flushed || p.Flushed {
		c["flush.messages"] = "1"
	}
	if t.bucket {
		c[writePath] = "bucket"
	}
	if t.conversion.key != "" {
		c[t.conversion.key] = t.conversion.value
	}
	if t.name == history.DeadLetterTopic {
		c["errors.deadletterqueue.group.enable"] = "true"
	}
	if t.unclean {
		c["unclean.leader.election.enable"], c["min.insync.replicas"] = "true", "1"
	}
	return c
}
