package config

import "time"

// Transactions holds the settings of the transaction coordinator.
type Transactions struct {
	MaxTimeout        time.Duration
	TimeoutCheckEvery time.Duration
	IDExpiration      time.Duration
	ExpiryCheckEvery  time.Duration

	// The settings with which __transaction_state is created.
	Partitions  int32
	Replication int16
	// ReplicationSet is false if Replication is the default, which is capped at the
	// size of the cluster.
	ReplicationSet bool
	MinISR         int32 // 0: not set
	SegmentBytes   int32
}

// transactionKeys returns the broker keys of the transaction coordinator.
func transactionKeys() []Key {
	return []Key{
		defineKey("transaction.max.timeout.ms", Int, "900000", atLeast(1),
			"The longest transaction.timeout.ms that a producer may ask for."),
		defineKey("transaction.abort.timed.out.transaction.cleanup.interval.ms", Int, "10000", atLeast(1),
			"How often the coordinator aborts transactions that have exceeded their timeout."),
		defineKey("transactional.id.expiration.ms", Int, "604800000", atLeast(1),
			"How long the coordinator keeps a transactional id that is not used."),
		defineKey("transaction.remove.expired.transaction.cleanup.interval.ms", Int, "3600000", atLeast(1),
			"How often the coordinator deletes expired transactional ids."),
		defineKey("transaction.state.log.num.partitions", Int, "50", atLeast(1),
			"Number of partitions that __transaction_state is created with."),
		defineKey(
			"transaction.state.log.replication.factor",
			Short,
			"3",
			atLeast(1),
			"Number of replicas of __transaction_state. If not set, a smaller cluster starts with fewer. The topic grows to it as brokers join.",
		),
		defineKey(
			"transaction.state.log.min.isr",
			Int,
			"2",
			atLeast(1),
			"The min.insync.replicas that __transaction_state is created with. If not set, the topic has the same default as any other.",
		),
		defineKey("transaction.state.log.segment.bytes", Int, "104857600", atLeast(1),
			"The segment.bytes that __transaction_state is created with."),
	}
}

func parseTransactions(b *Broker, v values) error {
	t := &b.Transactions
	t.MaxTimeout, t.TimeoutCheckEvery = v.ms("transaction.max.timeout.ms"),
		v.ms("transaction.abort.timed.out.transaction.cleanup.interval.ms")
	t.IDExpiration, t.ExpiryCheckEvery = v.ms("transactional.id.expiration.ms"),
		v.ms("transaction.remove.expired.transaction.cleanup.interval.ms")
	t.Partitions, t.SegmentBytes = v.int32("transaction.state.log.num.partitions"),
		v.int32("transaction.state.log.segment.bytes")
	t.Replication = int16(v.int64("transaction.state.log.replication.factor"))
	_, t.ReplicationSet = v["transaction.state.log.replication.factor"]
	if _, set := v["transaction.state.log.min.isr"]; set {
		t.MinISR = v.int32("transaction.state.log.min.isr")
	}
	return nil
}
