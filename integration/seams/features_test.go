package seams

import "strandline/tiering/recovery"

// feature is one thing that a cluster can have. Every function may be nil. Those that make
// random choices take them from the world, outside of world.both.
type feature struct {
	name string
	// always puts the feature into every seed. The others are in four of five.
	always bool
	// configure adds to the file of a new cluster's brokers. In a value, $HOST is the
	// node's host and $WAS the simulation's own value.
	configure func(w *world, file map[string]string)
	// prepare changes an empty cluster before it recovers.
	prepare func(w *world)
	// change makes a random change with world.both. It runs before and after a loss.
	change func(w *world)
	// portray adds what Kafka's APIs show. It returns errNotYet while the cluster owes work.
	portray func(w *world, c *cluster, p portrait) error
	// concede gives the twin each difference that the fields of a plan name. The
	// portrait is the twin's, from before any feature has conceded.
	concede func(w *world, plan *recovery.Plan, before portrait)
	// flushed runs while the store has all of the subject: before each loss, and at the end.
	flushed func(w *world)
	// unflushed runs after that, if a loss follows.
	unflushed func(w *world)
	// last runs once, at the end.
	last func(w *world)
}

// The names of the features on which others depend.
const (
	schemasFeature  = "schemas"
	undeleteFeature = "undelete"
	aclsFeature     = "ACLs"
)

// features returns the table. The entries act in its order.
func features() []feature {
	return []feature{
		{name: "defaults in files", always: true, configure: drawFileDefaults},
		{
			name: "dynamic defaults", prepare: presetDefault, change: setDefault, portray: portrayDefaults,
			concede: concedeDefaults,
		},
		{name: "topics", always: true, change: createTopics, portray: portrayTopics, concede: concedeTopics},
		{name: "configs", always: true, change: alterConfig, portray: portrayConfigs, concede: concedeConfigs},
		{name: "bucket topics", configure: placeInZones, change: switchWritePath},
		{name: "compressed objects", always: true, change: switchCompression},
		{name: "records", always: true, change: writeRecords, portray: portrayRecords},
		{name: "repeated sequence numbers", change: repeatSequence},
		{name: "edited files", change: editFiles},
		{name: "compaction", change: startCompacting},
		{name: "transactions", change: transact},
		{name: "flushes", change: flushSometimes},
		{name: "deleted records", change: deleteRecords},
		{
			name: "groups", always: true, configure: drawOffsetsTopic, change: commitOffsets, portray: portrayOffsets,
			concede: concedeOffsets,
		},
		{name: "share groups", change: workOnQueues, portray: portrayQueues, concede: concedeQueues},
		{name: "Streams groups", change: runApplication},
		{name: "group configs", change: configureGroup, portray: portrayGroupConfigs},
		{name: schemasFeature, configure: enableRegistry, change: changeSchemas, portray: portraySchemas},
		{name: "added partitions", change: addPartition},
		{name: "moves", change: moveTopic},
		{name: "deleted and re-created topics", change: deleteTopic},
		{name: undeleteFeature, configure: openRecoveryWindow, change: deleteOrUndelete},
		{name: "users", configure: enableLogins, change: changeUser, portray: portrayUsers, concede: concedeUsers},
		{name: aclsFeature, configure: enableAuthorizer, change: changeACL, portray: portrayACLs, concede: checkNamedACLs},
		{name: "ACLs revoked by a filter", configure: enableAuthorizer, change: revokeByFilter, portray: portrayACLs},
		{name: "quotas", change: changeQuota, portray: portrayQuotas},
		{name: "protection", change: protectTopic},
		{name: "mirrors", change: changeSource, portray: checkMirror, concede: adoptMirrorTopics},
		{
			name: "a recovery window set at run time", change: lengthenRecoveryWindow, portray: portrayDefaults,
			concede: concedeDefaults,
		},
		{name: "journal", configure: enableJournal, unflushed: writeOnlyToTheJournal},
		{name: "attach", flushed: followSubject, last: viewThePast},
		{name: "branches", last: branchOff},
	}
}
