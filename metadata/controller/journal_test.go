package controller

import (
	"testing"

	"github.com/stretchr/testify/require"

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
