package config

import (
	"strconv"
	"strings"
)

// ignoredKeysByReason are the keys of Kafka that have no effect here, by reason. A
// line is: name, type, default ("-" for none, "" for empty). A key that Kafka
// changes at run time also has its level (cluster, broker or listener) and may have
// a minimum.
var ignoredKeysByReason = []struct{ reason, keys string }{
	{"each group coordinator partition uses one goroutine and batches its writes without a timer", `
group.consumer.assignor.offload.enable BOOLEAN true cluster
group.coordinator.append.linger.ms INT -1
group.coordinator.background.threads INT 2
group.coordinator.cached.buffer.max.bytes INT 1048588 cluster 524288
group.coordinator.threads INT 4
group.streams.assignor.offload.enable BOOLEAN true cluster
offsets.load.buffer.size INT 5242880
`},
	{
		"a leader sends records to a follower as soon as it has any, and the operating system sizes the buffers",
		`
replica.fetch.min.bytes INT 1
replica.socket.receive.buffer.bytes INT 65536
`,
	},
	{"share groups have one assignor, and keep their state in __consumer_offsets without a coordinator of their own", `
group.share.assignor.offload.enable BOOLEAN true cluster
group.share.assignors LIST simple
group.share.dlq.manager.class.name STRING org.apache.kafka.server.share.dlq.DefaultShareGroupDLQManager
group.share.initialize.retry.interval.ms INT 30000
group.share.persister.class.name STRING org.apache.kafka.server.share.persister.DefaultStatePersister
share.coordinator.append.linger.ms INT -1
share.coordinator.cached.buffer.max.bytes INT 1048588 cluster 524288
share.coordinator.cold.partition.snapshot.interval.ms INT 300000
share.coordinator.load.buffer.size INT 5242880
share.coordinator.snapshot.update.records.per.snapshot INT 500
share.coordinator.state.topic.compression.codec INT 0
share.coordinator.state.topic.min.isr SHORT 2
share.coordinator.state.topic.num.partitions INT 50
share.coordinator.state.topic.prune.interval.ms INT 300000
share.coordinator.state.topic.replication.factor SHORT 3
share.coordinator.state.topic.segment.bytes INT 104857600
share.coordinator.threads INT 1
share.coordinator.write.timeout.ms INT 5000
share.fetch.purgatory.purge.interval.requests INT 1000
`},
	{noWarmupsReason, `
group.streams.max.warmup.replicas INT 20
group.streams.num.warmup.replicas INT 2
`},
	{oneAssignorReason, `
group.streams.assignors LIST sticky
`},
	{"the graph of a Streams topology's processors is not stored", `
group.streams.topology.description.plugin.class CLASS -
`},
	{"a produce waits at the coordinator instead of retrying", `
add.partitions.to.txn.retry.backoff.max.ms INT 100
add.partitions.to.txn.retry.backoff.ms INT 20
`},
	{"Kerberos is not supported", `
sasl.kerberos.kinit.cmd STRING /usr/bin/kinit broker
sasl.kerberos.min.time.before.relogin LONG 60000 broker
sasl.kerberos.principal.to.local.rules LIST DEFAULT broker
sasl.kerberos.service.name STRING - broker
sasl.kerberos.ticket.renew.jitter DOUBLE 0.05 broker
sasl.kerberos.ticket.renew.window.factor DOUBLE 0.8 broker
`},
	{"a node asks for a new token when it connects and the old one is about to expire", `
sasl.login.connect.timeout.ms INT -
sasl.login.read.timeout.ms INT -
sasl.login.refresh.buffer.seconds SHORT 300 broker
sasl.login.refresh.min.period.seconds SHORT 60 broker
sasl.login.refresh.window.factor DOUBLE 0.8 broker
sasl.login.refresh.window.jitter DOUBLE 0.05 broker
sasl.login.retry.backoff.max.ms LONG 10000
sasl.login.retry.backoff.ms LONG 100
`},
	{"audience and issuer are always checked", `
sasl.oauthbearer.allow.unverified.audience BOOLEAN false
sasl.oauthbearer.allow.unverified.issuer BOOLEAN false
`},
	{"a node gets its token with a client secret, not with an assertion", `
sasl.oauthbearer.assertion.algorithm STRING RS256
sasl.oauthbearer.assertion.claim.aud STRING -
sasl.oauthbearer.assertion.claim.exp.seconds INT 300
sasl.oauthbearer.assertion.claim.iss STRING -
sasl.oauthbearer.assertion.claim.jti.include BOOLEAN false
sasl.oauthbearer.assertion.claim.nbf.seconds INT 60
sasl.oauthbearer.assertion.claim.sub STRING -
sasl.oauthbearer.assertion.file STRING -
sasl.oauthbearer.assertion.private.key.file STRING -
sasl.oauthbearer.assertion.private.key.passphrase PASSWORD -
sasl.oauthbearer.assertion.template.file STRING -
`},
	{"scopes grant no rights", `
sasl.oauthbearer.scope.claim.name STRING scope
`},
	{"coordinators load from their views, not from the log", `transaction.state.log.load.buffer.size INT 5242880`},
	{"two-phase commit is not supported", `transaction.two.phase.commit.enable BOOLEAN false`},
	{
		"an empty replica always starts after the tiered records",
		`follower.fetch.last.tiered.offset.enable BOOLEAN false cluster`,
	},
	{"moves between log directories have no thread pool", `num.replica.alter.log.dirs.threads INT -`},
	{"elections follow changes of the cluster, not a timer", `unclean.leader.election.interval.ms LONG 300000`},
	{"the metadata quorum is not Kafka's and has no such setting", `
controller.performance.always.log.threshold.ms LONG 2000
controller.performance.sample.period.ms LONG 60000
controller.quorum.append.linger.ms INT 25
controller.quorum.auto.join.enable BOOLEAN false
controller.quorum.election.backoff.max.ms INT 1000
controller.quorum.election.timeout.ms INT 1000
controller.quorum.fetch.max.bytes INT 1048576
controller.quorum.fetch.snapshot.max.bytes INT 1048576
controller.quorum.request.timeout.ms INT 2000
controller.quorum.retry.backoff.ms INT 20
internal.metadata.delete.delay.millis LONG 60000
internal.metadata.log.segment.bytes INT -
internal.metadata.max.batch.size.in.bytes INT 8388608
metadata.log.max.record.bytes.between.snapshots LONG 20971520
metadata.log.max.snapshot.interval.ms LONG 3600000
metadata.log.segment.bytes INT 1073741824
metadata.log.segment.ms LONG 604800000
metadata.max.idle.interval.ms INT 500
metadata.max.retention.bytes LONG 104857600
metadata.max.retention.ms LONG 604800000
`},
	{"the tier's rate limits space the transfers evenly and need no window of samples", `
remote.log.manager.copy.quota.window.num INT 11
remote.log.manager.copy.quota.window.size.seconds INT 1
remote.log.manager.fetch.quota.window.num INT 11
remote.log.manager.fetch.quota.window.size.seconds INT 1
`},
	{"the tier is built in and has keys of its own, see remote.store.url", `
remote.log.index.file.cache.total.size.bytes LONG 1073741824 cluster 1
remote.log.index.file.cache.ttl.ms LONG 900000
remote.log.manager.follower.thread.pool.size INT 2 cluster 1
remote.log.manager.task.retry.backoff.max.ms LONG 30000
remote.log.manager.task.retry.backoff.ms LONG 500
remote.log.manager.task.retry.jitter DOUBLE 0.2
remote.log.manager.thread.pool.size INT 2
remote.log.metadata.custom.metadata.max.bytes INT 128
remote.log.metadata.manager.class.name STRING org.apache.kafka.server.log.remote.metadata.storage.TopicBasedRemoteLogMetadataManager
remote.log.metadata.manager.class.path STRING -
remote.log.metadata.manager.impl.prefix STRING rlmm.config.
remote.log.metadata.manager.listener.name STRING -
remote.log.storage.manager.class.name STRING -
remote.log.storage.manager.class.path STRING -
remote.log.storage.manager.impl.prefix STRING rsm.config.
remote.log.storage.system.enable BOOLEAN false
`},
	{"metrics are served at /metrics of admin.listeners", `
kafka.metrics.polling.interval.secs INT 10
kafka.metrics.reporters LIST ""
metric.reporters LIST org.apache.kafka.common.metrics.JmxReporter cluster
metrics.num.samples INT 2
metrics.recording.level STRING INFO
metrics.sample.window.ms LONG 30000
telemetry.max.bytes INT 1048576
`},
	{"replication throttles pace the copying evenly and have no window", `
alter.log.dirs.replication.quota.window.num INT 11
alter.log.dirs.replication.quota.window.size.seconds INT 1
replication.quota.window.num INT 11
replication.quota.window.size.seconds INT 1
`},
	{"there are no thread pools or purgatories of a fixed size", `
background.threads INT 10 cluster 1
delete.records.purgatory.purge.interval.requests INT 1
fetch.purgatory.purge.interval.requests INT 1000
num.io.threads INT 8 cluster 1
num.network.threads INT 3 cluster 1
producer.purgatory.purge.interval.requests INT 1000
`},
	{"the metadata quorum is not Kafka's and has no such setting", `controller.socket.timeout.ms INT 30000`},
	{"listeners open once the broker is ready", `early.start.listeners LIST -`},
	{"a failed directory goes offline without shutting the broker down", `log.dir.failure.timeout.ms LONG 30000`},
	{"start-up has no time limit", `server.max.startup.time.ms LONG 9223372036854775807`},
	{"a connection between nodes has 5 seconds to open", `socket.connection.setup.timeout.max.ms LONG 30000`},
	{"a connection between nodes has 5 seconds to open", `socket.connection.setup.timeout.ms LONG 10000`},
	{"the backlog is the operating system's (net.core.somaxconn)", `socket.listen.backlog.size INT 50`},
	{"there are no unstable versions", `unstable.api.versions.enable BOOLEAN false`},
	{"there are no unstable versions", `unstable.feature.versions.enable BOOLEAN false`},
}

// unsafeKeysByReason are the keys of Kafka that would weaken safety if they were
// ignored, by reason.
var unsafeKeysByReason = []struct{ reason, keys string }{
	{"delegation tokens and Java classes for security are not supported", `
delegation.token.expiry.check.interval.ms LONG 3600000
delegation.token.expiry.time.ms LONG 86400000
delegation.token.max.lifetime.ms LONG 604800000
delegation.token.secret.key PASSWORD -
principal.builder.class CLASS org.apache.kafka.common.security.authenticator.DefaultKafkaPrincipalBuilder broker
security.providers STRING -
`},
	{
		"policies are Java classes, which cannot run here; use the topic.policy.* keys and the topic config deletion.protection",
		`
alter.config.policy.class.name CLASS -
create.topic.policy.class.name CLASS -
`,
	},
	{"Java classes cannot be loaded; set quotas with `strandline quota set`", `
client.quota.callback.class CLASS -
`},
}

// obsoleteAndVendorKeys appear in the files of older Kafka versions, distributions and
// container images. Kafka 4 ignores them too. A name that ends in a dot is a prefix.
var obsoleteAndVendorKeys = []struct{ reason, names string }{
	{"Kafka 4.0 removed it", `inter.broker.protocol.version log.message.format.version log.message.downconversion.enable
offsets.commit.required.acks reserved.broker.max.id broker.id.generation.enable leader.imbalance.per.broker.percentage
controlled.shutdown.max.retries controlled.shutdown.retry.backoff.ms auto.include.jmx.reporter`},
	{
		"use log.message.timestamp.before.max.ms and log.message.timestamp.after.max.ms",
		"log.message.timestamp.difference.max.ms",
	},
	{"there is no ZooKeeper", "zookeeper."},
	{"the tier is built in, see remote.store.url", "rsm.config. rlmm.config."},
	{"it belongs to Confluent Platform", "confluent."},
	{"there is no JVM", "jmx. log4j. heap.opts"},
	{"the cluster ID is generated at the first start", "cluster.id"},
	{"it is a client setting", "max.request.size max.partition.fetch.bytes"},
	{"config.providers does not list this provider", "config.providers."},
}

// obsoleteOrVendorKeyReason returns why a key of obsoleteAndVendorKeys has no effect, or "" for any other key.
func obsoleteOrVendorKeyReason(key string) string {
	for _, group := range obsoleteAndVendorKeys {
		for name := range strings.FieldsSeq(group.names) {
			if key == name || (strings.HasSuffix(name, ".") && strings.HasPrefix(key, name)) {
				return group.reason
			}
		}
	}
	return ""
}

func ignoredKeys() []Key { return parseKeyLists(ignoredKeysByReason, Ignored) }

func unsafeKeys() []Key { return parseKeyLists(unsafeKeysByReason, Unsafe) }

func parseKeyLists(groups []struct{ reason, keys string }, effect Effect) []Key {
	types := map[string]Type{
		"BOOLEAN":  Bool,
		"STRING":   String,
		"INT":      Int,
		"SHORT":    Short,
		"LONG":     Long,
		"DOUBLE":   Double,
		"LIST":     List,
		"CLASS":    Class,
		"PASSWORD": Password,
	}
	modes := map[string]Dynamic{"cluster": ClusterWide, "broker": PerBroker, "listener": PerListener}
	var keys []Key
	for _, g := range groups {
		for line := range strings.Lines(g.keys) {
			f := strings.Fields(line)
			if len(f) < 3 {
				continue
			}
			k := Key{Name: f[0], Type: types[f[1]], Effect: effect, Reason: g.reason, Doc: "No effect: " + g.reason + "."}
			if f[2] != "-" {
				k.Default, k.HasDefault = strings.Trim(f[2], `"`), true
			}
			if len(f) > 3 {
				k.Dynamic = modes[f[3]]
			}
			if len(f) > 4 {
				lowest, _ := strconv.ParseInt(f[4], 10, 64)
				k.rule = atLeast(lowest)
			}
			keys = append(keys, k)
		}
	}
	return keys
}
