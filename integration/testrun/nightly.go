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
		// Four virtual machines each. The gate has the same steps with librdkafka, Java's members of both protocols
		// in TestProtocolsChangeUnderMembers, and Java through kills in TestGroupsGoOnWhileEachBrokerIsKilled.
		"TestGroups/java_(cooperative|consumer)",
		// The gate has these steps in each protocol, and with static members of franz-go and kcat.
		"TestGroups/(franz-go_eager|franz-go_cooperative|confluent_cooperative_static)",
		// The gate has the first with Java, and the others with franz-go.
		"TestProtocolsChangeUnderMembers/confluent", "TestAnInstanceIsOneMember/confluent",
		"TestWorkersOfAQueue/java-late",
		// Seventy runs of Kafka's tool. The gate resets offsets with it in TestKafkaConsumerGroupsOfAll.
		"TestKafkaConsumerGroups/reset-offsets",
		// Further flags of Kafka's tools. The gate has these tools in TestKafkaOffsetsOverTwoTiers, TestKafkaTopics
		// and TestKafkaConfigs, and the rules of their APIs in broker/api.
		"TestGetOffsetsSpecs", "TestDeleteRecordsOfSeveralPartitions", "TestConfigsAndTopicsInEveryWay",
		// The gate has Java's producer and the console consumer in TestKafkaProducerPerformance.
		"TestKafkaConsoleClients",
		// The gate lists groups in broker/api, and with Kafka's tool in TestKafkaConsumerGroups.
		"TestAdminClientsListTheSameGroups",
	},
	"integration/tier": {
		// The gate runs the same job on MinIO, with one partition.
		"TestMainJobOnVersity", "TestMainJobOnSeaweedFS", "TestMainJobOnGarage", "TestMainJobEightPartitions",
		// This tests a test, and needs a build of its own.
		"TestPlantedSeamBugsAreCaught",
		// These wait for real retries. The gate has their rules on a fake clock, under tiering:
		// TestFailedUploadsLeaveOneCopy, TestDeletedTopicLeavesNothing, TestSlowStoreMakesProgress,
		// TestThrottledVerbsAreRetried, TestTimestampLookups, TestBadObjects and TestObjectThatIsNotFoundOnce.
		"TestFaultyStore/(FailedUploadsAreNoRemoteBytes|DeletedTopicLeavesNoObjects|SlowReadsMakeProgress)",
		"TestFaultyStore/(SlowDownIsWaitedOut|LookupsCostFewRequests|GlitchesOfReadsPass)",
		// The gate has the case RefusedForAWhile, TestLocalTrim in broker/replicas, and in tiering/archive
		// TestStoreAway and TestLostAnswers.
		"TestFaultyStore/(NoHoleWhileTheStoreIsDown|EveryPartitionReturnsToItsLimit)",
		// The gate has two other variants, with and without restarts.
		"TestTierOnEqualsTierOff/(off-small|on-large)",
		// The gate has a copy of a stopped broker beside it, and these cases on a fake clock in tiering/location.
		"TestCopyBesideItsOriginalDeletesNothing/of_a_killed_broker", "TestSnapshotOfARunningBrokerDeletesNothing",
		"TestCopyTakesTheStoreOfAStoppedOriginal", "TestDeletionsGoOnAfterARestart",
		// The gate has TestRestoredSnapshotOfATableFollowsTheStore, and recovery's
		// TestSnapshotsOfRunningDisksAreNoticed.
		"TestRestoredSnapshotFindsLaterUploads",
		// The gate has the other case, and TestMetadataFromBeforeAnImportIsRepaired.
		"TestOlderMetadataTakesTheCompactedManifest/before_the_topic_had_objects",
		// The gate has TestTopicDeletedWhileUploading in tiering/sweep, which creates the topic again.
		"TestRecreatedTopicStartsAfresh",
	},
	"tiering/objstore/drivers": {
		// The gate has one S3 server, MinIO.
		"TestOnSeaweedFS", "TestOnVersity", "TestOnGarage",
		// The gate runs the suite with the default checksum and with MD5. Dialects uploads with each of the others,
		// through the guard.
		"TestOnMinIO/(aws|minio)/Suite/(crc32c|sha256|none|guarded)",
		// Azurite is slow. The gate has these on fake-gcs-server, conditional writes of both sizes on Azurite, and
		// Azure's pages in TestCloudListings.
		"TestOnAzurite/(ListManyAndDeleteMany|OneOfManyConcurrentPuts|ConcurrentUse)",
	},
	"integration/teststore": {
		// Whole runs of make test-store. The gate has its refusals, its deleting and its hiding of secrets.
		"TestNeighboursSurviveARun", "TestAnEarlyEndLeavesNothing",
	},
	"integration/recovery": {
		// Minutes with a Java consumer. The gate has franz-go consumers cross a few steps.
		"TestEveryClientCrosses300Steps",
		// The same wrapper guards every driver. The gate has AWS's driver and a directory.
		"TestAttachingOnlyReadsABucket/(minio-go|gs|azblob)",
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
		// The gate has the same cases on one broker, and TestARestoredClusterDoesNotWriteOverTheStore on three.
		"TestSnapshotsOfRunningDisksAreNoticed/3", "TestRestoredDisksWaitForTheirStore/3",
		// The gate has TestARestoredClusterDoesNotWriteOverTheStore, and a new partition in tier's
		// TestRestoredDisksLearnOfLaterTopicChanges.
		"TestRecoverRepairsAClusterThatWasRestored",
		// The simulation fails each seed whose faults are taken for a restore. The rules are in TestJudge.
		"TestOrdinaryFailuresAreNoRestore",
		// The gate has TestAFlushCannotBeginIfTheStoreIsAhead, TestOnlyAClustersBrokerAsksTheGate and
		// TestAWithheldPartitionGetsNoRetentionAndNoManifest, all under tiering.
		"TestRestoredDisksHealNothingWhileTheStoreIsAhead",
		// The gate has TestAClusterThatWasReplacedHealsNothing and TestANewQueueOutlastsALossWithoutAFlush in seams.
		"TestARunningClusterThatWasTakenOverHealsNothing", "TestQueuesReturnWithTheirSettings",
		// The gate has the same case with a leftover folder.
		"TestAStoreThatIsUnmountedWhileInUseHealsNothing/leftover=",
		// The gate has these rules in tiering/recovery: TestALogThatWouldStayBesideTheStoresRecordsIsRefused,
		// TestOffsetsComeFromTheLatestGenerationThatHasThem and TestPlanChecksTheLimitsOfReplicas.
		"TestARecoveryThatWouldLeaveTwoHistoriesIsRefused", "TestSecondLossKeepsTheRecoveredOffsets",
		"TestRecoveryPastTheLimitLeavesTheStoreAlone",
		// The gate has TestDeletionsUploadFirstUnderAWindowSetAtRunTime and TestRemediesForAnUndoWhoseNameIsInUse.
		"TestDeletedTopicReturnsWithinTheWindow",
		// The gate has TestAStopSavesWhatTheBrokerHasLed in tiering/journal, and in seams
		// TestTheLastBrokerOfAClusterWarnsToKeepItsDisks.
		"TestBrokersThatStopTogetherLeaveEveryRecordInTheJournal",
		// The gate has TestFindingsReachTheOtherReplicaAndSurviveARestart in tiering/repair.
		"TestDamageThatNoReplicaCanRepairOutlivesTheBrokers",
		// The gate has TestAWholeLogReplacesABackupThatNoRepairCanMend there, and the simulation's TestWholeLogs.
		"TestWholeLogsOutliveTheirBackup",
		// The gate has who deletes bundles, also without a bucket topic, in tiering/bundlestore.
		"TestBundlesAreDeletedWithoutTheirTopicAndTheFirstBroker",
		// The gate carries out these remedies on a fake clock, in tiering/location.
		"TestRemediesForADamagedOwner/(overwrite|create)_.*",
		"TestRemediesForADamagedOrForeignClaim/delete_the_broker's_own",
		// The gate has the refusal and the takeover in TestTakeoverWaitsForTheOldCluster.
		"TestRemediesForAClusterThatStillRuns/stop_it_.*",
		// The gate has the other cases of these tests, and TestAnInterruptedBranchIsFinishedWhole.
		"TestRemediesForAnInterruptedAttachment/repeat_a_branch",
		"TestRemediesForATopicThatAnAttachmentLeavesOut/it_was_deleted_in_a_view",
		// The gate has TestRemediesForAViewThatOutlastsTheWindow, and the choice of the time in tiering/history.
		"TestATimeOutsideTheWindowIsRefused",
	},
	"integration/disks": {
		// This waits for real timers. The gate cuts the power of disks in memory, in the simulation's TestBlackouts.
		"TestPowerCutOfRealFileSystems",
		// A minute on volumes with a limited rate. The gate has long syncs on a fake clock, in TestDisksThatMoveNothing.
		"TestABusyVolumeIsNotAHungOne",
		// Gigabytes of requests, and a cgroup. The gate tests the budget in broker/server and broker/api.
		"TestABrokerLivesWithinOneGiB",
		// Kafka's tool. The gate has tier's TestLogDirsCountWhatIsLocal, TestMove in broker/replicas, and the
		// refusals of a move in the suite protocol.
		"TestKafkaLogDirs",
		// The gate carries out these remedies in broker/replicas: TestLostLogStarts and
		// TestRaisedLogStartWithAStaleCopy.
		"TestRemediesForDamagedLogStarts/correct_the_offset", "TestRemediesForARaisedLogStartWithStaleCopies",
		// The gate has TestDamagedListOfDirectories in broker/storage/logdir.
		"TestRemediesForFilesThatDescribeTheNode/remove_a_damaged_list_of_directories",
		// The gate salvages the same block of a compacted topic.
		"TestRemediesForABadBlock/salvage_with_cleanup.policy=delete",
	},
	"integration/compaction": {
		// Comparisons with a running Apache Kafka.
		"TestLeavesWhatApacheKafkaLeaves", "TestTableLargerThanTheDisks",
		// Its short form judges no time. The gate checks the same load in TestKilledWhileKeysAreMerged.
		"TestBesideProducers",
		// The gate has the same case on a directory, and compacts on MinIO in TestTableLeavesTheDisks.
		"TestErasure/(aws|minio)",
		// The gate has the simulation's TestTables, and TestKillAfterEveryStep in tiering/compaction.
		"TestLeadersChangeWhileTheTierIsCompacted", "TestKilledAfterEachStepOfARewriteInTheTier",
	},
	"integration/migration": {
		// These need a running Apache Kafka.
		"TestMigrationProcedure", "TestMirrorOfKafkaWithZooKeeper", "TestAGrantKeepsKafkasAdministratorIn",
		"TestRemediesForRecordsThatAMirrorCannotCopy", "TestMirrorMakerToStrandline", "TestMirrorWithABucketTopic",
		"TestKeepingAYear",
	},
	"integration/mirror": {
		// AWS's Java library checks the imitation of MSK, against which the gate runs commands and a mirror.
		"TestJavaLogsInAtTheImitationOfMSK",
		// This waits for a real timer of 30 s. The gate carries out the same remedies for other causes.
		"TestRemediesForASourceThatStaysShorter",
		// The gate has broker/mirrorcoord's TestSourceMustStandStill and
		// TestGroupsThatMayBeHiddenStopOnlyAPromotion.
		"TestASlowProducerPreventsAPromotion", "TestAcceptingTheLossOfHiddenGroupsKeepsTheRecords",
		// The gate has broker/mirror/fetcher's TestMarkerOfACompactedTransaction, TestMissedTombstones and
		// TestMissedMarkers. It carries out both remedies in TestRemediesForASourceThatIsRestoredFromABackup.
		"TestATransactionThatIsCompactedWhileTheMirrorIsDown", "TestRemediesForWhatTheSourceHasCompactedUnseen",
		// The gate has broker/mirror/fetcher's TestSkippedOffsets, and a gap that outlasts a recovery in
		// TestAnArchiveOutlastsAGapARecoveryAndItsPromotion.
		"TestSkippedOffsetsOutliveTheBrokers",
	},
	"integration/security": {
		// The rehearsal waits 40 s for the old cluster's claim. The gate checks the same files in cmd/strandline/security.
		"TestTheProductionChecklist",
		// Each of these starts Java's clients or tools. The gate tests logins, rights and quotas with other clients.
		"TestOAuthWithJavaAndLibrdkafka", "TestPresetOfStreams", "TestPresetOfConnect",
		"TestQuotasWithKafkaConfigsAndTheJavaProducer", "TestKafkaToolsManageUsersACLsAndQuotas",
		// These wait for each library to renew its token. The gate has franz-go.
		"TestARemovedMemberLosesItsRights/(java|librdkafka)",
		// The gate logs in by each mechanism with librdkafka, by SCRAM with kcat and franz-go, and with Java.
		"TestClientsWithTheirPresets/(kafka-python|kafkajs|kcat-plain|kcat-certificate)",
		// Twelve restarts under load. The gate has each step and each refusal in broker/security/nodeauth, and
		// secured nodes in TestControllerAndBrokersWithKafkasSettings.
		"TestPlaintextClusterBecomesSecure",
		// Five processes. The gate has the refusal and the printed settings in metadata/force, and the force itself
		// in metadata/node.
		"TestASecuredBrokerForcesTheQuorum",
		// The gate has a lone broker without TLS, and a cluster with it.
		"TestARequestOutlastsARestartDuringItsHandshake/(cluster|lone_broker_with_TLS)",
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
		// The gate has TestAFormActsOnce in server/console/page. In the browser, it has
		// TestADoubleClickDoesNotSkipAReview and TestActionsOnATopicHappenOnceAndSpareItsSuccessor.
		"TestADoubleClickActsOnceOnAFormThatFollowsAnOutcome", "TestARecordIsWrittenOnce",
		// The gate has these pages' rules in server/console/records and server/console/topics.
		"TestASearchSaysWhatItLeavesOut", "TestAStaleCountOfPartitionsIsExplained",
		// The gate has these warnings and refusals in admin/topic and admin/produce.
		"TestDeletingATopicNamesStoppedGroupsAndQueues", "TestWhatATrimRefuses", "TestTheConsoleGuardsKeysAndReaders",
		// The gate dates records after a restart and a trim in server/status/timeline. It has the page in
		// TestATopicShowsItsYearAndWhatALowerRetentionDeletes.
		"TestTheOldestRecordAfterARestartATrimAndALowerRetention",
	},
	"integration/deploy": {
		// Packages and machines, which need a release build, a Debian root or the AWS command line.
		"TestRelease", "TestReleasesUpgradeInOrder", "TestReleaseChartNamesItsImage", "TestResizeScript", "TestPolicy",
		"TestUserDataFormsACluster", "TestUserDataGrowsOneBrokerToThree", "TestUserDataGuards", "TestUserDataSecured",
		"TestUserDataUnderSystemd", "TestUserDataKeepsTheSecurityOfAnOlderCluster",
		// The gate runs the chart's manifests in TestKubernetes, and Compose without logins.
		"TestHelm", "TestHelmManual", "TestHelmFirstMistakes", "TestHelmScheduling", "TestComposeSecured",
		// Each restarts three brokers several times. The gate has the hook's decisions in TestSecurityRule of
		// cmd/strandline/kubernetes.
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
		// This starts a second API server. The gate has the hook's decisions and Secrets in TestSecurityRule and
		// TestEachSecretHoldsOnlyItsOwnSecrets of cmd/strandline/kubernetes, and an API server in TestKubernetes.
		"TestHelmKeys",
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
		// Further cases on a fake clock, each of seconds. The gate keeps other cases of the same tests, and has
		// slow disks in TestSlowCommitsAreNoSilence.
		"TestDisksThatMoveNothing/(slow_controller|all_slow|all_logs_hung)",
		"TestPortThatCannotBeDialled/(controller_9092|other_9093)", "TestCutOffLeaderHoldsNoProducer/other",
		"TestShortResetOfTheControllersLinks/(110|160)", "TestCutOffLeaderMisleadsNoConsumer/links_reset,_other",
		// These wait for real sessions. The gate has TestSilentBrokerIsReplaced, metadata/node's
		// TestReturningControllerFencesNoBroker, broker/lifecycle's TestWitnessesStandInForTheController, and
		// TestAStopEndsInTime of the suite timers.
		"TestFrozenLeaderIsReplacedAtTheDefaultTimeouts", "TestBrokersServeWithoutTheirController",
		"TestLastNodeServesAndStopsWithoutAQuorum",
		// The gate has TestAllKilled, TestLastLeadersDisk and TestLimitHoldsRightAfterAFailover in
		// metadata/controller, and a wiped replica's copy in TestOneOfTwoDisksIsLost.
		"TestAllKilledReturnInEveryOrder", "TestWipedLeaderCatchesUp", "TestLastLeadersDiskReplaced",
		"TestReplicaLimitHoldsAcrossAFailover",
		// The gate has metadata/quorum's TestLogThatLostItsEndIsRefused, and the remedy in TestOneOfTwoDisksIsLost.
		"TestWriteAheadLogsAreLost",
		// The gate has TestBadBlocks, server/status's TestDamageRemedyLosesLeast, and salvages in the suite seams.
		"TestRemediesForABadBlockThatIsNotHealed",
		// The gate has TestLostSegment, and broker/replicas' TestGapInATieredLogIsALossOnlyAboveTheCompactedPart.
		"TestLostCompactedSegment",
		// The gate has metadata/controller's two tests of switching the tier off, and broker/partition's
		// TestBackfillCopiesFromTheLogStart, TestLeaderRebuildsFromRemote and TestLeaderComparesWithTheTierByEpoch.
		"TestSwitchingTheTierOffLosesNothingThatAReplicaHas", "TestWipedAndUncleanLeadersContinueTheTier",
		// The gate has the same case for a topic that stays compacted.
		"TestTieringAgainRevivesNoKey/delete",
		// A hundred writers. The gate has schema/registrycoord's TestConcurrentChangesAreDecidedOneAtATime and
		// TestNothingIsDecidedAfterAnUncommittedRecord.
		"TestConcurrentRegistrationsUnderKills",
		// The gate has TestRollingUpgrade, and an old controller in TestMistakesDuringAnUpgradeCanBeUndone.
		"TestRollingUpgradeUnderAnOldController",
	},
	"integration/transactions": {
		// The gate has TestPipelineThroughKills, and the same libraries in TestClientsOnALoneBroker.
		"TestClientsGoOnWhileEachBrokerIsKilled",
		// The gate has the same case on a directory.
		"TestAbortedRecordsOnBothTiers/MinIO",
		// Kafka's tool. The gate calls the same APIs in TestTxnCommands.
		"TestKafkaTransactionsTool",
		// In the gate, Java reads past the marker of an abort in TestClientsOnALoneBroker.
		"TestClientsReadPastTheLastMarker",
		// 65,000 requests. The gate uses up epochs in broker/txn's TestTransactionsAreAtomicInSeededHistories.
		"TestAProducerOutlivesItsEpochs",
		// The gate has TestADecisionCompletesAfterAKillAtEachStep, and broker/txncoord's
		// TestTheNextCoordinatorCompletesADecision.
		"TestRandomKillsLeaveNoPreparedTransaction", "TestAnotherBrokerCompletesTheDecisionOfADeadCoordinator",
		// The gate has kafkajs in TestAbortsDuringAnOutage, and broker/partition's
		// TestOnlyTheSameRecordsAreADuplicate and TestNextLeaderAcknowledgesARetryOnceItIsReplicated.
		"TestTrueRetriesAreStoredOnce",
	},
	"integration/operating": {
		// These start Apache Kafka. The gate measures our own brokers.
		"TestBenchMeasuresApacheKafka", "TestBenchReplaysFromKafkasTier",
		// Kafka's tools. The gate sets throttles and the log level through the same APIs.
		"TestKafkasToolsSetThrottlesAndLoggers",
		// Four brokers each. The gate has TestAddingAndRetiringABroker and TestWaitingForMoves. It has these
		// rules in metadata/controller's tests of drains, of runs by load and of former brokers, and in
		// metadata/node's TestAFormerBrokerKeepsItsVote. The suite seams adds replicas while the store is down.
		"TestBalancingByLoadThroughAKillOfTheController", "TestAdviceOnAStalledDrain",
		"TestAdviceOnATargetThatStopsDuringADrain", "TestAVoterGivesUpItsBrokerRole",
		"TestMovesKeepTheSpreadOverRacks",
		// The gate has TestOneFileKeepsWhatAllOthersWouldDelete in the suite timers, and server/status's
		// TestBrokersWithAShorterRetentionAreNamed.
		"TestOneBrokersFileDoesNotShortenTheTier",
		// The gate has server/events' TestEachCrashCountsOnceForAnHour, and server/status's
		// TestANodeKeepsCrashingFromItsThirdCrash.
		"TestALoneBrokerThatKeepsCrashingIsNamed",
	},
	"integration/process": {
		// This needs a virtual machine. The gate runs the fixture in Python.
		"TestJavaFixture",
		// This compiles the broker for the race detector. The gate has the tests of strandlinetest.
		"TestGoRecipeInAnotherModule",
		// These wait for the timers that a user gets. The gate starts and stops MinIO in TestMakeRunBuildsMinIOOnce.
		"TestMakeRunOnMinIO", "TestMakeClusterOnMinIO",
		// The gate checks the page of metrics with Prometheus's own parser, in TestMetricsAreCleanForPromtool.
		"TestPrometheusScrapes",
		// The gate has a denial by name, and the rule for all ACLs in the authorizer's TestWhoMayReadOnlyACopy.
		"TestRestoreGivesNoCopyToThoseWhomTheOriginalDenies/(a_prefix|no_ACL)",
	},
	"integration/samples": {
		// The gate opens every sample, and attaches to the oldest bucket that allows it and to the newest two.
		"TestAttachToClusterSamples/level-(6|7|8|9)",
		// The gate opens these samples alone, and grows a cluster from the fourth, which has the most features.
		"TestSamplesBecomeAClusterAndLoseTheirMachine/(groups-stopped|main-job-killed|main-job-stopped)",
	},
	"integration/protocol": {
		// These start Java. The gate has TestTopicMadeAgainUnderLibrdkafka and TestTopicMadeAgainUnderItsClients,
		// and the eviction and epochs of sessions in broker/fetchsession's TestTranscripts.
		"TestTopicMadeAgainUnderJava", "TestSessionForEveryFetch",
	},
	"integration/configs": {
		// The gate has the same rows with the topic's key, and each broker key's way to its topic key in
		// TestPrecedence. It keeps the rows of other broker keys, such as those of retention and segments.
		"TestTopicKeys/broker/(compression|log.cleaner|log.flush|log.local|log.remote.copy|log.roll).*",
	},
	"integration/seams": {
		// Further pairs. The gate's seeds 2, 3 and 43 have each shape of quorum and each kind of survivor once.
		"TestOneSurvivorIsEnough/(1|5|7)",
		// A random set of objects. The gate loses one of each kind, and all above some age.
		"TestALossIsNamedOrTheRecoveryIsWhole/1",
	},
	"integration/timers": {
		// The gate has these timers after a restart and after an outage of the store. It kills and moves a leader in
		// TestRecordsLeaveEveryReplicaInTime.
		"TestTimersFireForUntouchedPartitions/(a_broker_is_killed|a_replica_is_replaced|the_disks_are_full)",
		// The gate checks the same deadlines while the leader moves, and after it is killed.
		"TestRecordsLeaveEveryReplicaInTime/(nothing_happens|a_follower_moves)",
		// The gate has the other three cases, and each key in TestEachBrokerAppliesTheValueThatKeepsMost of
		// metadata/config.
		"TestOneFileKeepsWhatAllOthersWouldDelete/(deletion|lag)",
	},
	// These test a test, and need a build of their own.
	"tiering/compaction": {"TestPlantedEarlyPurgeRevivesAKey", "TestPlantedDeposedLeaderSwaps"},
}
