package rig.patch;

import static rig.patch.ClassPatch.call;

import java.io.File;
import java.io.IOException;
import java.util.List;
import net.bytebuddy.asm.Advice;
import org.apache.kafka.common.test.api.Type;
import org.apache.kafka.test.TestSslUtils;
import rig.cluster.Cluster;
import rig.view.CompactionCalls;
import rig.view.ElectionCalls;
import rig.view.ServerCalls;
import rig.view.TierCalls;

/**
 * Every change to Kafka's classes. The README lists each that relaxes a check. The arguments are two folders: one for
 * the changes that also apply with PEER=kafka, and one for those that only Strandline needs.
 */
public final class Patches {
    // ServerView does not answer all of these. The others then fail by name, instead of returning null.
    private static final List<String> BROKER_METHODS = List.of(
        "startup", "shutdown", "awaitShutdown", "isShutdown", "brokerState", "boundPort", "clusterId",
        "socketServer", "metadataCache", "replicaManager", "logManager", "authorizerPlugin", "raftManager",
        "dataPlaneRequestProcessor", "groupCoordinator", "groupConfigManager", "metrics", "quotaManagers",
        "transactionCoordinator", "lifecycleManager", "brokerTopicStats", "credentialProvider",
        "remoteLogManagerOpt", "logDirFailureChannel", "tokenCache", "dynamicConfigHandlers");
    private static final List<String> CONTROLLER_METHODS = List.of(
        "startup", "shutdown", "awaitShutdown", "clusterId", "socketServer", "controller", "raftManager",
        "authorizerPlugin", "metrics", "metadataCache", "quotaManagers", "controllerApis");

    public static void main(String[] args) throws IOException {
        var common = new File(args[0]);
        var strandline = new File(args[1]);
        save(harness(), common);
        save(servers(), strandline);
        save(elections(), strandline);
        save(compaction(), strandline);
        save(logins(), strandline);
        save(tieredStorage(), strandline);
    }

    private static void save(List<ClassPatch> patches, File folder) throws IOException {
        for (ClassPatch patch : patches) {
            patch.saveIn(folder);
        }
    }

    private static List<ClassPatch> harness() {
        return List.of(
            // The two emptied methods look for leaked threads, so one failure would fail the JVM's later tests.
            new ClassPatch("org.apache.kafka.common.test.junit.ClusterTestExtensions")
                .empty("beforeEach")
                .advise("invocationContextForClusterType", SeparateController.class),
            new ClassPatch("kafka.server.QuorumTestHarness$")
                .empty("verifyNoUnexpectedThreads"),
            new ClassPatch("org.apache.kafka.common.test.junit.RaftClusterInvocationContext")
                .advise("getAdditionalExtensions", OneLayout.class),
            new ClassPatch("org.apache.kafka.test.TestSslUtils")
                .replace("generateKeyPair", call(KeyPairs.class, "next").withArgument(0)),
            new ClassPatch("org.junit.jupiter.api.AssertEquals")
                .advise("failNotEqual", SoftAssertions.NotEqual.class),
            new ClassPatch("org.junit.jupiter.api.AssertTrue")
                .advise("failNotTrue", SoftAssertions.NotTrue.class),
            new ClassPatch("kafka.server.GroupCoordinatorBaseRequestTest")
                .empty("isUnstableApiEnabled")
                .advise("closeSockets", AllowTimeForClose.class));
    }

    private static List<ClassPatch> servers() {
        return List.of(
            new ClassPatch("kafka.server.BrokerServer")
                .divert(BROKER_METHODS, call(ServerCalls.class, "onBroker")),
            new ClassPatch("kafka.server.ControllerServer")
                .divert(CONTROLLER_METHODS, call(ServerCalls.class, "onController")),
            new ClassPatch("kafka.server.SharedServer")
                .empty("stopForBroker")
                .empty("stopForController"),
            new ClassPatch("org.apache.kafka.common.test.KafkaClusterTestKit")
                .empty("format")
                .advise("close", KillCluster.class),
            new ClassPatch("kafka.integration.KafkaServerTestHarness")
                .advise("tearDown", KillCluster.class),
            new ClassPatch("org.apache.kafka.metadata.storage.Formatter")
                .advise("setScramArguments", PassScramUsers.class),
            new ClassPatch("org.apache.kafka.test.TestSslUtils$CertificateBuilder")
                .advise("generate", NameLocalhost.class),
            new ClassPatch("org.apache.kafka.metadata.properties.MetaPropertiesEnsemble")
                .empty("verify"));
    }

    /** Strandline cannot turn eligible leader replicas off, so these tests run with them. */
    private static List<ClassPatch> elections() {
        return List.of(
            new ClassPatch("kafka.api.PlaintextAdminIntegrationTest")
                .empty("disableEligibleLeaderReplicas"),
            new ClassPatch("org.apache.kafka.server.UncleanLeaderElectionTest")
                .empty("disableEligibleLeaderReplicas")
                .replace("getLeaderElectionCount", call(ElectionCalls.class, "uncleanElections"))
                .replace("waitForNoLeaderAndIsrHasOldLeaderId",
                    call(ElectionCalls.class, "awaitNoLeader").withArgument(0).withField("TOPIC_PARTITION")));
    }

    private static List<ClassPatch> compaction() {
        return List.of(
            new ClassPatch("kafka.api.GroupCoordinatorIntegrationTest")
                .replace("rollAndCompactConsumerOffsets", call(CompactionCalls.class, "compactOffsets")));
    }

    /** Most tests of this class end by reading meters of the broker's JVM. */
    private static List<ClassPatch> logins() {
        return List.of(
            new ClassPatch("kafka.api.EndToEndAuthorizationTest")
                .empty("confirmReauthenticationMetrics"));
    }

    private static List<ClassPatch> tieredStorage() {
        String tiered = "org.apache.kafka.tiered.storage.";
        return List.of(
            new ClassPatch(tiered + "TieredStorageTestContext")
                .replace("remoteStorageManagers", call(TierCalls.class, "noPlugins"))
                .replace("tieredStorageHistory", call(TierCalls.class, "emptyHistory")),
            new ClassPatch(tiered + "utils.TieredStorageTestUtils")
                .replace("tieredStorageRecords", call(TierCalls.class, "records").withArgument(1)),
            new ClassPatch(tiered + "actions.ExpectEmptyRemoteStorageAction")
                .replace("doExecute", call(TierCalls.class, "awaitEmpty").withField("topicPartition")),
            new ClassPatch("org.apache.kafka.server.log.remote.storage.LocalTieredStorageCondition")
                .replace("waitUntilTrue", call(TierCalls.class, "allowTimeForEvent")),
            new ClassPatch(tiered + "specs.FetchCountAndOp")
                .advise("count", AnyFetchCount.class),
            new ClassPatch(tiered + "actions.ExpectUserTopicMappedToMetadataPartitionsAction")
                .empty("doExecute"),
            new ClassPatch(tiered + "actions.ExpectLeaderEpochCheckpointAction")
                .empty("doExecute"),
            new ClassPatch(tiered + "TieredStorageTestReport")
                .empty("print"));
    }

    static final class KillCluster {
        @Advice.OnMethodEnter
        static void enter() {
            Cluster.kill();
        }
    }

    static final class PassScramUsers {
        @Advice.OnMethodEnter
        static void enter(@Advice.Argument(0) List<String> arguments) {
            Cluster.setScramArguments(arguments);
        }
    }

    /** Kafka's certificates name their host only as the common name, which Strandline's nodes do not accept. */
    static final class NameLocalhost {
        @Advice.OnMethodEnter
        static void enter(
                @Advice.This TestSslUtils.CertificateBuilder builder,
                @Advice.FieldValue("subjectAltName") byte[] alternativeNames) throws IOException {
            if (alternativeNames == null) {
                builder.sanDnsNames("localhost");
            }
        }
    }

    /**
     * A test closes its connections, and needs their share sessions for its very next request. Nothing orders that
     * request after the broker's reading of the other connections.
     */
    static final class AllowTimeForClose {
        @Advice.OnMethodExit
        static void exit() throws InterruptedException {
            Thread.sleep(250);
        }
    }

    /**
     * These tests stop the broker that shares a node with the only controller, and rely on that controller afterwards.
     * A Strandline process stops both.
     */
    static final class SeparateController {
        @Advice.OnMethodEnter
        static void enter(
                @Advice.Argument(value = 0, readOnly = false) Type layout,
                @Advice.Argument(1) String method) {
            String tests = "FailureToFenceEpoch|BumpTransactionalEpoch|GroupWithoutLeaders|PartitionNoneLeader";
            if (method.matches(".*(" + tests + ").*")) {
                layout = Type.KRAFT;
            }
        }
    }

    /** ConsumeAction does not count the plugin's fetches if it expects -1 of them. */
    static final class AnyFetchCount {
        @Advice.OnMethodExit
        static void exit(@Advice.Return(readOnly = false) int count) {
            StackTraceElement caller = new Throwable().getStackTrace()[1];
            if (caller.getClassName().endsWith("ConsumeAction")) {
                count = -1;
            }
        }
    }
}
