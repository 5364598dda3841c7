package main

import (
	"go/ast"
	"go/parser"
	"go/token"
	"os"
	"slices"
	"strings"
)

// sequential lists the costly packages that sharesMemory takes for concurrent ones, with the
// reason why they are not. The race detector would only make them five times slower.
// make test-long with TESTFLAGS=-race runs them with it.
var sequential = map[string]string{
	"broker/storage/cleaner": "its one goroutine is a test's, and watches the heap",
	"schema/format":          "it has a mutex for its callers, and its tests start no goroutine",
	"tiering/segmentobject":  "a test counts with an atomic",
}

// slowWithRace names the tests that -race=core runs without the race detector, which makes them about seven times
// slower. Each repeats one case for many seeds, calls, bytes or objects, and the other tests of its package run the
// same goroutines with the detector. make nightly-race gives it to these too. A pattern for subtests leaves the first
// seeds with the detector.
var slowWithRace = table{
	"broker/bucket/forward": {"TestNoRecordWaitsUntilItExpires", "TestTunedAndQuietProducersStayInTheStore"},
	"broker/coordruntime": {
		"TestScansShowViewAndOverlayAsOne",
		"TestAcknowledgedPairsSurvivePowerLosses",
		"TestRandomEvents/([5-9]|[1-9][0-9]+)",
	},
	"broker/groupcoord": {
		"TestOffsetsFollowTheModel", "TestThousandsOfMembersAreMissed", "TestRetentionCountsFromTheLastReaderOrCommit",
		"TestOffsetsOfALongNameGo", "TestThePassTakesManyGroupsAndPartitionsInSteps",
	},
	"broker/partition": {"TestReplicasUnderFaults/[1-9][0-9]+"},
	"broker/quota": {
		"TestInventedClientIDsTakeBoundedMemory", "TestConsumersTakeTurnsWithinTheirQuota", "TestAProducerIsHeldToItsQuota",
	},
	"broker/replicas": {
		"TestSteadyLogsAreSyncedByAge", "TestDamagedDerivedFiles", "TestErrorDuringAMove", "TestPowerLossDuringAMove",
		"TestSoleReplicasGetOnlyTheSyncsThatOldRecordsLeave", "TestSoleReplicasTakeTurnsOnASlowDisk",
		"TestDirtiestFirst", "TestPowerLoss", "TestASoleReplicaIsSyncedSoonBesideManyReplicatedLogs",
	},
	"broker/replication": {
		"TestReplicasConvergeUnderElectionsAndFaults/([4-9]|[1-9][0-9])",
		"TestReplicasConvergeWhileConnectionsBreakAndTheirNumberChanges/([3-9]|[1-9][0-9])",
		"TestNoRecordIsSentTwiceOnASoundConnection/([4-9]|[1-9][0-9])",
	},
	"broker/security/authorizer": {"TestDecisionsEqualANaiveModel"},
	"broker/storage/keyindex":    {"TestKeysAreForgottenOnlyAtCommit", "TestAgainstATwin"},
	"broker/storage/locallog": {
		"TestVerifiedReadReturnsNoFlippedBit", "TestRewriteIsAllOrNothing", "TestPowerLossMidway", "TestEveryFailingCall",
		"TestSalvageCanBeInterruptedAtEachStep", "TestErrorAtEveryCallOfARewrite", "TestAgainstATwin", "TestWrongEpochFile",
		"TestRecoveryKeepsSyncedRecordsAfterABadBlock", "TestEveryDamagedByteOfAnIndex", "TestErrorAtEveryCall",
		"TestCrashesLoseNoListedSegment", "TestLogThatLostItsEnd", "TestSalvageKeepsEverySoundBatch", "TestPowerLoss",
		"TestBadBlockCostsOnlyItsOffsets", "TestSuffixSurvivesAPowerLossAtEveryCall",
	},
	"broker/storage/segment": {
		"TestRangesAreThoseOfAScan",
		"TestFirstAtTimeFromAndBelow",
		"TestMaxTimestampBetweenOffsets",
		"TestTableSearchInFile",
	},
	"internal/due": {"TestPollsCostTheSameForAnyNumberOfPartitions"},
	"metadata/state": {
		"TestTwin", "TestAnExpiredSegmentIsMissedOnlyBelowTheLogStart", "TestPowerLoss", "TestHistoriesDiffer",
		"TestRestorePowerLoss",
	},
	"metadata/store": {
		"TestEveryCallFails",
		"TestFullMemTablesLeaveRoomForBlocks",
		"TestDamagedManifestLeavesNoHole",
	},
	"tiering/archive":    {"TestRandomFailuresOfOverlappingUploads"},
	"tiering/flush":      {"TestTheSizingExamplesKeepTheirLag"},
	"tiering/journal":    {"TestTheBackupIsNoWorseOnAWayThatCarriesTheWritesOnlyOnce"},
	"tiering/rangecache": {"TestDiskErrorsLeaveACacheThatWorks"},
	"tiering/remotelog": {
		"TestTheBudgetIsSharedAndComesBack", "TestManyReadersWasteNothing", "TestOneReaderKeepsUpWithPlainGets",
		"TestTheWindowFollowsTheReader", "TestEveryDamagedByteIsFound", "TestEveryDamagedCachedByteIsFetchedAnew",
		"TestCompressedObjectsTakeNoMoreGets", "TestDamageToACompressedObjectIsNamedAndForgotten",
		"TestRepeatedReadsKeepTheWindow", "TestReadingAheadResumesAfterAnOutage",
	},
	"tiering/sweep": {
		"TestWindowOfABusyPartition", "TestManyDeadSegmentsAreDeletedInBatches", "TestEveryCallMayFail",
		"TestObjectsThatStayHoldUpNoLaterBatch",
	},
}

// sparedByRace returns the tests of a package that this run keeps from the race detector.
func (r run) sparedByRace(pkg string) []string {
	if !r.onlyCore || r.chosen {
		return nil
	}
	return slowWithRace[strings.TrimPrefix(pkg, module)]
}

// inCore reports whether -race=core reaches a package. The others would have the clouds' and
// the schemas' libraries compiled a second time. make nightly-race has them too.
func inCore(pkg string) bool {
	if pkg == module+"server/admin" { // it imports none of those libraries
		return true
	}
	if pkg == module+"metadata/node" { // each test starts a quorum, which takes a tenth of the stage with the detector
		return false
	}
	outside := []string{"admin/", "cmd/", "schema/", "server/", "strandlinetest", "tiering/objstore/drivers"}
	return !slices.ContainsFunc(outside, func(prefix string) bool { return strings.HasPrefix(pkg, module+prefix) })
}

// needsRaceDetector reports whether a package's code or tests may share memory between
// goroutines. A file that cannot be read counts as one that does.
func needsRaceDetector(p listed) bool {
	if sequential[strings.TrimPrefix(p.ImportPath, module)] != "" {
		return false
	}
	return slices.ContainsFunc(p.files(), func(path string) bool {
		source, err := os.ReadFile(path)
		return err != nil || sharesMemory(source)
	})
}

// concurrentNames are the functions that start a goroutine, and the types that guard
// memory against the goroutines of another package.
var concurrentNames = []string{
	"Go", "AfterFunc", "Parallel", "RunParallel", "NewServer", "NewTLSServer", "NewUnstartedServer",
	"Mutex", "RWMutex", "WaitGroup", "Cond",
}

// sharesMemory reports whether a Go file starts a goroutine, or has a lock or an atomic.
func sharesMemory(source []byte) bool {
	file, err := parser.ParseFile(token.NewFileSet(), "", source, parser.SkipObjectResolution)
	if err != nil {
		return true
	}
	for node := range ast.Preorder(file) {
		switch n := node.(type) {
		case *ast.GoStmt:
			return true
		case *ast.ImportSpec:
			if n.Path.Value == `"sync/atomic"` {
				return true
			}
		case *ast.SelectorExpr:
			if slices.Contains(concurrentNames, n.Sel.Name) {
				return true
			}
		}
	}
	return false
}
