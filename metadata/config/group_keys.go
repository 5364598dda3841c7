package config

// groupBrokerKeys are the keys of a node that are about consumer groups and
// their offsets.
func groupBrokerKeys() []Key {
	return []Key{
		def("group.coordinator.rebalance.protocols", List, "classic,consumer,streams", oneOf{"classic", "consumer", "share", "streams"},
			"Protocols that groups may use. share is accepted and has no effect."),
		def("group.initial.rebalance.delay.ms", Int, "3000", atLeast(0), "How long a new classic group waits for more members before its first rebalance."),
		def("group.min.session.timeout.ms", Int, "6000", nil, "The shortest session timeout that a member of a classic group may ask for."),
		def("group.max.session.timeout.ms", Int, "1800000", nil, "The longest session timeout that a member of a classic group may ask for."),
		def("group.max.size", Int, "2147483647", atLeast(1), "Maximum number of members in a classic group."),
		def("group.consumer.session.timeout.ms", Int, "45000", atLeast(1), "How long a consumer group (KIP-848) waits for a member's heartbeat before it removes the member."),
		def("group.consumer.min.session.timeout.ms", Int, "45000", atLeast(1), "Lower bound of consumer.session.timeout.ms."),
		def("group.consumer.max.session.timeout.ms", Int, "60000", atLeast(1), "Upper bound of consumer.session.timeout.ms."),
		def("group.consumer.heartbeat.interval.ms", Int, "5000", atLeast(1), "How often members of a consumer group are told to send heartbeats."),
		def("group.consumer.min.heartbeat.interval.ms", Int, "5000", atLeast(1), "Lower bound of consumer.heartbeat.interval.ms."),
		def("group.consumer.max.heartbeat.interval.ms", Int, "15000", atLeast(1), "Upper bound of consumer.heartbeat.interval.ms."),
		clusterWide(def("group.consumer.assignment.interval.ms", Int, "1000", atLeast(0), "Minimum time between two assignments of a consumer group.")),
		def("group.consumer.min.assignment.interval.ms", Int, "0", atLeast(0), "Lower bound of consumer.assignment.interval.ms."),
		def("group.consumer.max.assignment.interval.ms", Int, "15000", atLeast(0), "Upper bound of consumer.assignment.interval.ms."),
		def("group.consumer.max.size", Int, "2147483647", atLeast(1), "Maximum number of members in a consumer group."),
		def("group.consumer.assignors", List, "uniform,range", oneOf{"uniform", "range"}, "Assignors that consumer groups may request. The first is the default."),
		def("group.consumer.migration.policy", String, "bidirectional", oneOf{"bidirectional", "upgrade", "downgrade", "disabled"},
			"Directions in which a group with members may switch between the classic and the consumer protocol."),
		def("group.consumer.regex.refresh.interval.ms", Int, "600000", atLeast(10000), "How often regular expressions of consumer groups are matched again where no topic was created.").
			ignored("regular expressions are matched again once topics were created, and nothing else changes what they match"),
		def("offset.metadata.max.bytes", Int, "4096", nil, "Maximum length of the metadata committed with an offset, in UTF-16 characters."),
		def("offsets.commit.timeout.ms", Int, "5000", atLeast(1), "How long a group request waits for its records to be written to __consumer_offsets."),
		def("offsets.retention.minutes", Int, "10080", atLeast(1), "How long offsets are kept once no member of their group reads the topic."),
		def("offsets.retention.check.interval.ms", Long, "600000", atLeast(1), "How often the broker removes expired offsets."),
	}
}

// groupKeys are the keys of one group (resource type GROUP).
func groupKeys() []Key {
	of := func(k Key, synonym string) Key { k.Synonyms = []string{synonym}; return k }
	const ownGroup = "assignments are computed by the group's partition"
	return []Key{
		of(def("consumer.session.timeout.ms", Int, "45000", atLeast(1), "How long the group waits for a member's heartbeat before it removes the member."), "group.consumer.session.timeout.ms"),
		of(def("consumer.heartbeat.interval.ms", Int, "5000", atLeast(1), "How often members of the consumer group are told to send heartbeats."), "group.consumer.heartbeat.interval.ms"),
		of(def("consumer.assignment.interval.ms", Int, "1000", atLeast(0), "Minimum time between two assignments of the group."), "group.consumer.assignment.interval.ms"),
		internal(of(def("consumer.assignor.offload.enable", Bool, "true", nil, "Whether assignments are computed on a separate thread.").ignored(ownGroup), "group.consumer.assignor.offload.enable")),

		of(def("share.session.timeout.ms", Int, "45000", atLeast(1), "How long a member of the share group may be silent."), "group.share.session.timeout.ms"),
		of(def("share.heartbeat.interval.ms", Int, "5000", atLeast(1), "How often members of the share group are told to send heartbeats."), "group.share.heartbeat.interval.ms"),
		of(def("share.record.lock.duration.ms", Int, "30000", atLeast(1000), "How long a record of the share group stays with a consumer."), "group.share.record.lock.duration.ms"),
		of(def("share.delivery.count.limit", Int, "5", atLeast(2), "How often a record of the share group is delivered at most."), "group.share.delivery.count.limit"),
		of(def("share.partition.max.record.locks", Int, "2000", atLeast(100), "Records of a partition that consumers of the share group may have at once."), "group.share.partition.max.record.locks"),
		of(def("share.retry.backoff.ms", Int, "0", atLeast(0), "How long a released record waits for its next delivery. The wait doubles with each attempt."), "group.share.retry.backoff.ms").ours(),
		of(def("share.retry.backoff.max.ms", Int, "60000", atLeast(0), "The longest that a released record waits for its next delivery."), "group.share.retry.backoff.max.ms").ours(),
		def("share.auto.offset.reset", String, "latest", offsetReset{}, "Where the share group begins to read a new topic: earliest, latest or by_duration:PT1H."),
		def("share.isolation.level", String, "read_uncommitted", oneOf{"read_committed", "read_uncommitted"}, "Whether the share group reads records of open and aborted transactions."),
		def("share.renew.acknowledge.enable", Bool, "true", nil, "Whether consumers of the share group may keep a record for longer."),
		of(def("share.assignment.interval.ms", Int, "1000", atLeast(0), "Minimum time between two assignments of the share group."), "group.share.assignment.interval.ms"),
		internal(of(def("share.assignor.offload.enable", Bool, "true", nil, "Whether assignments are computed on a separate thread.").ignored(ownGroup), "group.share.assignor.offload.enable")),
		def("errors.deadletterqueue.topic.name", String, "", nil, "Topic for the records that the share group gives up."),
		def("errors.deadletterqueue.copy.record.enable", Bool, "false", nil, "Whether a record that is given up is copied whole."),

		of(def("streams.session.timeout.ms", Int, "45000", atLeast(1), "How long a member of the Streams group may be silent."), "group.streams.session.timeout.ms"),
		of(def("streams.heartbeat.interval.ms", Int, "5000", atLeast(1), "How often members of the Streams group are told to send heartbeats."), "group.streams.heartbeat.interval.ms"),
		of(def("streams.num.standby.replicas", Int, "0", atLeast(0), "Standbys of each stateful task."), "group.streams.num.standby.replicas"),
		of(def("streams.initial.rebalance.delay.ms", Int, "3000", atLeast(0), "How long an empty Streams group waits for more members than the first."), "group.streams.initial.rebalance.delay.ms"),
		of(def("streams.assignment.interval.ms", Int, "1000", atLeast(0), "Minimum time between two assignments of the Streams group."), "group.streams.assignment.interval.ms"),
		of(def("streams.rack.aware.assignment.tags", List, "", nil, "Client tags over whose values a task and its standbys are spread."), "group.streams.rack.aware.assignment.tags"),
		internal(of(def("streams.assignor.offload.enable", Bool, "true", nil, "Whether assignments are computed on a separate thread.").ignored(ownGroup), "group.streams.assignor.offload.enable")),
		internal(of(def("streams.task.offset.interval.ms", Int, "60000", atLeast(1), "How often members of the Streams group tell their tasks' offsets."), "group.streams.task.offset.interval.ms")),
		internal(of(def("streams.num.warmup.replicas", Int, "2", atLeast(1), "Tasks that warm up at once.").ignored(noWarmups), "group.streams.num.warmup.replicas")),
		internal(of(def("streams.acceptable.recovery.lag", Long, "10000", atLeast(0), "How far behind a task may be to count as caught up."), "group.streams.acceptable.recovery.lag")),
		of(def("streams.assignor.name", String, "sticky", nil, "Assignor of the Streams group.").ignored(oneAssignor), "group.streams.assignors"),
	}
}
