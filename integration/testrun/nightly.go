package main

// nightlySuites are the packages that only make test-nightly runs. The gate does not compile them.
var nightlySuites = []string{
	"integration/groupformat", // Apache Kafka's classes read our records. The gate has golden files of them.
}

// longInARelease names the nightly tests whose long form runs in another part of make test-release.
var longInARelease = []string{
	"TestRelease", "TestPlantedBugsAreCaught", "TestBucketTopicsThroughKills", "TestMirrorOfKafkaWithZooKeeper",
	"TestClientsGoOnWhileEachBrokerIsKilled",
}

// nightlyTests names the tests that only make test-nightly runs. A test of the log,
// replication, the tier or transactions may be here only if a test in the gate catches
// a planted bug of its kind.
var nightlyTests = table{
	"integration/clients": {
		// Libraries other than Java's, librdkafka (confluent, kcat) and franz-go.
		"TestEveryClientWithEveryCodec/(sarama|kafka-go|kafka-python|aiokafka|kafkajs).*",
		"TestEveryClientLooksOffsetsUp/(sarama|kafka-go|kafka-python|aiokafka|kafkajs).*",
		"TestEveryClientAdministersTopics/(sarama|kafka-go|kafka-python|aiokafka|kafkajs).*",
		"TestEveryClientReadsCompactedLogs/(plain|emptied)/(sarama|kafka-go|kafka-python|aiokafka|kafkajs).*",
		"TestEveryClientReadsEmptiedObjects/(sarama|kafka-go|kafka-python|aiokafka|kafkajs).*",
		"TestGroups/(sarama|kafka-go|kafka-python|aiokafka|kafkajs).*",
		"TestAnInstanceIsOneMember/sarama",
		"TestPythonProducerAndConsumer", "TestFirstUseOfNewTopics",
		// Each Java member is a virtual machine. The gate has these cases with librdkafka or franz-go,
		// and Java's members in both protocols.
		"TestGroups/java_.*_static", "TestGroups/java_eager",
		"TestAnInstanceIsOneMember/java", "TestMembersSubscribeByExpression/java",
		// Each deployment starts a process. The gate has librdkafka in a classic group.
		"TestAStaticMemberGetsNewPartitionsAndTopics/(java|streams|.*_consumer|.*_pattern).*",
		// This waits for two minutes of real retention. The gate has a fake clock, in broker/groupcoord.
		"TestOffsetsOutlastAShortStop",
		// Old releases of Kafka and of its clients, and comparisons with a running Kafka or with Java's Avro.
		"TestOldClients", "TestOldKafkaTools", "TestDumpsAgreeOnKafkasSegments", "TestAvroVerdictsEqualJavas",
		// Kafka's tools that need virtual machines of their own. The gate has the same clients as libraries.
		"TestKafkaVerifiableClients", "TestKafkaShareConsumerTools",
		// The gate has the other two clients, and Java's worker on small batches.
		"TestWorkersGetOnlyTheirLockedRecords/java",
		// The gate kills each broker under these clients on an ordinary topic, and simulates bucket topics.
		"TestBucketTopicsThroughKills",
		// This waits for each library's retries. The gate has the broker's rules in broker/api.
		"TestEveryClientOutlastsASlowTier",
	},
	"integration/tier": {
		// The gate runs the same job on MinIO, with one partition.
		"TestMainJobOnVersity", "TestMainJobOnSeaweedFS", "TestMainJobOnGarage", "TestMainJobEightPartitions",
		// This tests a test, and needs a build of its own.
		"TestPlantedSeamBugsAreCaught",
	},
	"tiering/objstore/drivers": {
		// The gate has one S3 server, MinIO.
		"TestOnSeaweedFS", "TestOnVersity", "TestOnGarage",
	},
	"integration/teststore": {
		// Whole runs of make test-store. The gate has its refusals, its deleting and its hiding of secrets.
		"TestNeighboursSurviveARun", "TestAnEarlyEndLeavesNothing",
	},
	"integration/recovery": {
		// Minutes with a Java consumer. The gate has franz-go consumers cross a few steps.
		"TestEveryClientCrosses300Steps",
		// The same wrapper guards every driver. The gate has both S3 drivers and a directory.
		"TestAttachingOnlyReadsABucket/(gs|azblob)",
		// The gate has both drivers' own tests and a move through both, and recovers from MinIO in TestEveryDiskIsLost.
		"TestClouds/TotalLossOn.*",
		// A drain needs a fourth broker. The gate has a branch's failover, and its missing objects on one broker.
		"TestABranchMovesToANewBrokerAfterItsObjectsAreGone",
		// These wait for the backup's own timers. The gate has TestEveryDiskIsLost, and the simulation's TestTotalLoss.
		"TestTheStoreFollowsWithoutAFlush", "TestEveryDiskIsLostUnderLoad",
		// Four servers of MinIO, and its client. The gate recovers from MinIO in TestEveryDiskIsLost.
		"TestRecoveryFromAReplicatedBucket",
		// This waits 30 s for the next check of the owner. The gate has the takeover by another cluster.
		"TestRemediesForAClusterThatStillRuns/stop_a_copy_of_its_disks",
	},
	"integration/disks": {
		// This waits for real timers. The gate cuts the power of disks in memory, in the simulation's TestBlackouts.
		"TestPowerCutOfRealFileSystems",
		// A minute on volumes with a limited rate. The gate has long syncs on a fake clock, in TestDisksThatMoveNothing.
		"TestABusyVolumeIsNotAHungOne",
		// Gigabytes of requests, and a cgroup. The gate tests the budget in broker/server and broker/api.
		"TestABrokerLivesWithinOneGiB",
	},
	// Comparisons with a running Apache Kafka.
	"integration/compaction": {"TestLeavesWhatApacheKafkaLeaves", "TestTableLargerThanTheDisks"},
	"integration/migration": {
		"TestMigrationProcedure", "TestMirrorOfKafkaWithZooKeeper", "TestAGrantKeepsKafkasAdministratorIn",
		"TestRemediesForRecordsThatAMirrorCannotCopy", "TestMirrorMakerToStrandline", "TestMirrorWithABucketTopic",
		"TestKeepingAYear",
	},
	"integration/mirror": {
		// AWS's Java library checks the imitation of MSK, against which the gate runs commands and a mirror.
		"TestJavaLogsInAtTheImitationOfMSK",
		// This waits for a real timer of 30 s. The gate carries out the same remedies for other causes.
		"TestRemediesForASourceThatStaysShorter",
	},
	"integration/security": {
		// The rehearsal waits 40 s for the old cluster's claim. The gate checks the same files in cmd/strandline/security.
		"TestTheProductionChecklist",
		// Each of these starts Java's clients or tools. The gate tests logins, rights and quotas with other clients.
		"TestOAuthWithJavaAndLibrdkafka", "TestPresetOfStreams", "TestPresetOfConnect",
		"TestQuotasWithKafkaConfigsAndTheJavaProducer", "TestKafkaToolsManageUsersACLsAndQuotas",
		// These wait for each library to renew its token. The gate has franz-go.
		"TestARemovedMemberLosesItsRights/(java|librdkafka)",
	},
	// The gate has one Streams application, which runs exactly once on a tiered changelog.
	"integration/streams": {
		"TestWordCount", "TestWordCountExactlyOnce", "TestStreamsMovesWithItsState", "TestKafkaStreamsGroupsTool",
		"TestAStreamsGroupCountsExactlyOnce", "TestAStreamsGroupCountsExactlyOnceOnBucketTopics",
		"TestAStreamsGroupGoesOnExactlyOnceAfterARecovery",
		"TestConnectFileSourceExactlyOnce", "TestConnectFileSinkExactlyOnce",
	},
	"integration/cost": {
		// These counts include background work, so they need an idle machine. The gate counts the
		// allocations of one produce, one fetch and one commit, and the system calls of the last two.
		"TestAllocations/.*(in_flight|idempotent|16_KiB|waits_for_it|10_offsets).*",
		"TestSystemCalls/.*(Produce|in_flight|16_KiB|10_offsets).*",
	},
	"integration/console": {
		// A page in Chromium costs seconds. The gate has logins, rights, escaping, and the pages of the
		// cluster, topics, records and groups.
		"TestAccessPage", "TestAGroupWithoutMembersAndAGrowingLagStandsOut",
		"TestATransactionThatHoldsBackUploadsStandsOut",
		"TestTheCauseComesBeforeTheGraphs", "TestConfigsAreFilteredAndKeepTheirEdits",
		"TestFollowingATopicThatIsCreatedAgain", "TestSingleSignOn",
		"TestSignOnByGroup",
		"TestTheConsoleOfSecurityInit", "TestClusterPageNamesTheCauseAndTheRemedy",
		"TestClusterPageFollowsMovesAndTheLossOfTheQuorum",
		"TestClusterAndTierNeedDescribeOnTheCluster", "TestALoneBrokerByKeyboardUntilItStops", "TestGroupBehindInTheBucket",
		"TestPagesNamePartitionsWithoutACommit", "TestGroupReset", "TestGroupsAndRights", "TestGroupsWithABrokerDown",
		"TestShareGroupPage", "TestATableIsShownToThoseWhoMayDescribeItsTopic", "TestWatchingAMirror",
		"TestRecordsAreBrowsedOverBothTiers", "TestSearchStopsAndGoesOn", "TestFollowingKeepsUpWithAFastTopic",
		"TestWritingARecord", "TestASearchFindsWhatThePageShows", "TestPagesSayWhenTheyAreOutOfDate",
		"TestRecordsWithABrokerDown", "TestRecordsByTheirSchema", "TestSchemasNeedTheirRights", "TestAnotherRegistry",
		"TestADeadLetterIsWrittenAgain", "TestAnExportIsWholeOrFails", "TestTierPageShowsBacklogLossAndBill",
		"TestTierPageNamesABrokerThatIsDown", "TestPagesShowWhatVerifyFound", "TestTierPageShowsTrafficBetweenZones",
		"TestTopicListSortsAndFilters", "TestStripsShowWhereTheRecordsAre", "TestStripsShowWhatCompactionCanRemove",
		"TestManyPartitionsArePaged", "TestTopicsWithABrokerDown", "TestCreatingATopicWithoutABackupWarns",
		"TestTrimmingATieredTopic",
		"TestTransactionsPage", "TestTopicListCountsAndMarks", "TestDeletingAGroup", "TestNoNumberIsCutShortOnAPhone",
	},
	"integration/deploy": {
		// Packages and machines, which need a release build, a Debian root or the AWS command line.
		"TestRelease", "TestReleasesUpgradeInOrder", "TestReleaseChartNamesItsImage", "TestResizeScript", "TestPolicy",
		"TestUserDataFormsACluster", "TestUserDataGrowsOneBrokerToThree", "TestUserDataGuards", "TestUserDataSecured",
		"TestUserDataUnderSystemd", "TestUserDataKeepsTheSecurityOfAnOlderCluster",
		// The gate runs the chart's manifests in TestKubernetes, and Compose without logins.
		"TestHelm", "TestHelmManual", "TestHelmFirstMistakes", "TestHelmScheduling", "TestComposeSecured",
		// Each restarts three brokers several times. The gate has the hook without brokers, in TestHelmKeys.
		"TestHelmKeepsAnOpenCluster", "TestHelmKeepsTheUsersKeys",
		// This compiles MinIO for minutes. The gate checks the build's settings, and runs Compose with an installed MinIO.
		"TestComposeBuildsMinIO",
		// These need podman. The gate runs the image and the compose files in chroots.
		"TestEngineRunsTheImage", "TestEngineRunsCompose", "TestEngineRunsComposeSecured",
		"TestEngineRunsTheDevelopmentRecipes", "TestEngineRunsKafkasComposeFiles",
		// Ten minutes of real probes and DNS caches. The gate simulates the kubelet in TestKubernetes.
		"TestRealKubelet",
		// The providers are large downloads. The gate has the modules' inputs, rights and guard.
		"TestGKE", "TestGKEKeepsAnOpenCluster", "TestAKS", "TestRemediesForAFailedApply",
		// Alerts and dashboards in Prometheus. The gate checks that their metrics exist.
		"TestEachAlertFiresAndStaysQuiet", "TestDashboardsShowAWorkingCluster", "TestDashboardsCountATransactionOnce",
		"TestDashboardsShowAMirror", "TestIdleNodesWithoutABucketHaveNoAlertAndNoCost",
	},
	"integration/simulation": {
		// This tests the simulation itself. The seeds that catch its bugs stay in the gate.
		"TestPlantedBugsAreCaught",
		// Further seeds of the same plan. TestBuckets and TestQueues keep theirs, because they check
		// that all seeds together did enough.
		"TestSeeds/(3|4|5|6|7)", "TestLoneBroker/2", "TestMoves/2", "TestCuts/3",
	},
	"integration/cluster": {
		// The gate has the same workload, faults and checker in the simulation's TestSeeds.
		// It kills a cluster of processes at random in TestPipelineThroughKills.
		"TestChaos",
		// The gate has TestAddingAndRetiringABroker, TestWaitingForMoves and the simulation's TestMoves.
		"TestChaosWhileResizing",
		// The gate runs the script without logins, and has the suite security.
		"TestMakeClusterScript/secure",
		// The printed commands of two pages. The gate has each command, and the steps that the script prints.
		"TestTutorial", "TestReadmeReadsFromTheTier",
		// Kafka's tools. The gate moves replicas and leaders through the same APIs.
		"TestKafkaToolsMoveReplicasAndLeaders",
		// The gate has the same steps in the simulation's TestManyBrokers, and real processes in TestRollingUpgrade.
		"TestManyBrokers",
		// Six processes under load. The gate has the simulation's TestPlannedOperations.
		"TestPlannedMovesAreExact", "TestStoppingAllBrokersAtOnceIsExact",
	},
	"integration/transactions": {
		// The gate has TestPipelineThroughKills, and the same libraries in TestClientsOnALoneBroker.
		"TestClientsGoOnWhileEachBrokerIsKilled",
		// The gate has the same case on a directory.
		"TestAbortedRecordsOnBothTiers/MinIO",
		// The gate has the same case with Java.
		"TestClientsReadPastTheLastMarker/aiokafka",
		// Kafka's tool. The gate calls the same APIs in TestTxnCommands.
		"TestKafkaTransactionsTool",
	},
	"integration/operating": {
		// These start Apache Kafka. The gate measures our own brokers.
		"TestBenchMeasuresApacheKafka", "TestBenchReplaysFromKafkasTier",
		// Kafka's tools. The gate sets throttles and the log level through the same APIs.
		"TestKafkasToolsSetThrottlesAndLoggers",
	},
	"integration/process": {
		// This needs a virtual machine. The gate runs the fixture in Python.
		"TestJavaFixture",
		// This compiles the broker for the race detector. The gate has the tests of strandlinetest.
		"TestGoRecipeInAnotherModule",
		// These wait for the timers that a user gets. The gate starts and stops MinIO in TestMakeRunBuildsMinIOOnce.
		"TestMakeRunOnMinIO", "TestMakeClusterOnMinIO",
	},
	// These test a test, and need a build of their own.
	"tiering/compaction": {"TestPlantedEarlyPurgeRevivesAKey", "TestPlantedDeposedLeaderSwaps"},
}
