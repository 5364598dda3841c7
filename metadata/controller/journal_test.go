package controller

import (
	"testing"

	"github.com/stretchr/testify/require"

	"strandline/metadata/config"
	"strandline/metadata/request"
)

func TestTheJournalChangesOnlyFromTheStateThatTheRequestNames(t *testing.T) {
	f := newFleet(t, 1)
	open := request.SetJournalState{To: request.JournalOpen}
	f.must(open)
	require.Equal(t, request.JournalOpen, f.img.JournalState())

	f.must(request.SetJournalState{From: request.JournalOpen, To: request.JournalDropped})
	f.must(open)
	require.Equal(t, request.JournalDropped, f.img.JournalState(), "a late request changes nothing")
	f.must(request.SetJournalState{From: request.JournalDropped})
	require.Equal(t, request.JournalAbsent, f.img.JournalState())
}

func TestSettingItsKeyEndsTheWaitOfAJournalThatWasCrowdedOut(t *testing.T) {
	f := newFleet(t, 1)
	set := func(key string) request.JournalState {
		f.must(request.AlterConfigs{Resources: []request.AlterConfig{{
			Kind: request.BrokerResource,
			Ops:  []request.ConfigOp{{Op: request.ConfigSet, Key: key, Value: "10000"}},
		}}})
		return f.img.JournalState()
	}
	require.Equal(t, request.JournalAbsent, set(config.JournalKey))
	f.must(request.SetJournalState{To: request.JournalCrowdedOut})
	require.Equal(t, request.JournalCrowdedOut, set("log.retention.ms"))
	require.Equal(t, request.JournalDropped, set(config.JournalKey), "the value is the same as before")
}
