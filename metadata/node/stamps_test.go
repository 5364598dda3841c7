package node

import (
	"bytes"
	"os"
	"reflect"
	"slices"
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"strandline/metadata/request"
)

// exemptFromClockCheck lists the requests that go on while the controller's clock is in doubt. Some may open a recovery
// window. That stamp can only be late, which keeps the window open for longer.
var exemptFromClockCheck = []string{
	// The cluster must keep its members and leaders. None of these stores another time that expiry reads.
	"AddVoter", "RemoveVoter", "RegisterBroker", "RegisterNode", "UnregisterBroker", "Heartbeat", "AssignDirs",
	"ChangeISR", "ChangeISRs", "ElectLeaders", "Reassign", "Rebalance", "RebalanceByLoad", "Drain", "DescribeMoves",
	// Nor do these.
	"AllocateProducerIDs", "ChangeAccess", "CreatePartitions", "EaseHolds", "MarkRecovery", "MarkRestore", "NoteCuts",
	"NoteDeletedGroup", "NoteSchemaID", "RaiseCounters", "RemoveDeletedTopic", "RemoveSegments", "UpdateFeatures",
	"SetJournalState",
	// The times of mirrors delete nothing.
	"AlterMirror", "CopyMirrorACLs", "CreateMirror", "DeleteMirror", "NoteSkippedOffsets", "NoteSourceLeaders",
	"PromoteMirrorTopics", "StopMirrorTopic", "SyncMirrorTopics",
	// Switching a tier off stamps its objects. That stamp can only be late, and the sweeper's own wait bounds it.
	"AlterConfigs",
}

// Package request checks that its golden file has every kind of request.
func TestEachRequestWaitsForADoubtfulClockOrIsExempt(t *testing.T) {
	golden, err := os.ReadFile("../request/testdata/wire.golden")
	require.NoError(t, err)
	var kinds []string
	for line := range bytes.Lines(golden) {
		req, err := request.Decode(line)
		if err != nil {
			continue // a reply
		}
		kind := reflect.TypeOf(req).Name()
		kinds = append(kinds, kind)
		assert.NotEqual(t, slices.Contains(exemptFromClockCheck, kind), storesStamp(req),
			"list %s either in storesStamp or in exemptFromClockCheck", kind)
	}
	require.Subset(t, kinds, exemptFromClockCheck)
}
