package controller

import (
	"testing"

	"github.com/stretchr/testify/require"

	"strandline/metadata/config"
	"strandline/metadata/image"
	"strandline/metadata/request"
)

func TestTheJournalOpensOnlyWithTheNewestLevel(t *testing.T) {
	f := newFleet(t, 1)
	open := request.SetJournalState{To: request.JournalOpen}
	voter := request.Node{ID: 7, Roles: []string{config.RoleController}, MaxLevel: image.BaseLevel}
	f.must(request.RegisterNode{Node: voter})
	require.ErrorContains(t, f.ask(open), "these nodes lack: 7")
	require.ErrorContains(t, f.alter(editBroker("", config.JournalKey+"=10000"))[0], "these nodes lack: 7")
	require.NoError(t, f.alter(editBroker("", config.JournalKey+"=0"))[0])

	voter.MaxLevel = image.NewestLevel
	f.must(request.RegisterNode{Node: voter})
	require.NoError(t, f.alter(editBroker("", config.JournalKey+"=10000"))[0])
	require.Equal(t, image.BaseLevel, f.img.Level(), "the store may be a folder")
	f.must(open)
	require.Equal(t, image.NewestLevel, f.img.Level())

	f.must(request.SetJournalState{From: request.JournalOpen, To: request.JournalDropped})
	f.must(open)
	require.Equal(t, request.JournalDropped, f.img.JournalState(), "a late request changes nothing")
	f.must(request.SetJournalState{From: request.JournalDropped})
	require.Equal(t, request.JournalAbsent, f.img.JournalState())
}
