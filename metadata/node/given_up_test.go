package node

import (
	"testing"

	"github.com/stretchr/testify/require"

	"strandline/integration/kit/images"
	"strandline/internal/cluster"
	"strandline/metadata/command"
	"strandline/metadata/image"
	"strandline/metadata/request"
)

func TestNodesThatWereForcedWithoutEachOtherBothGoOn(t *testing.T) {
	self := nodeInfo{Node: request.Node{ID: 1, Directory: cluster.DirectoryID{1}}}
	theirs := givenUpDirectories{self.raftServerID(), "2-b"}
	require.True(t, theirs.excludes(&self))
	self.GivenUp = givenUpDirectories{"2-b"}
	require.True(t, theirs.excludes(&self), "a second force gives up a member of the first")
	self.GivenUp = givenUpDirectories{"2-b", "3-c"}
	require.False(t, theirs.excludes(&self))
}

func TestWhichLogsHaveMissedAForcedQuorum(t *testing.T) {
	b := images.New(t)
	b.AddBroker(command.BrokerRegistered{ID: 1})
	b.AddBroker(command.BrokerRegistered{ID: 11})
	missed := func(id, dirsOf cluster.BrokerID) bool { return missedForcedQuorum(b.Image(), id, images.Dirs(dirsOf)) }
	require.False(t, missed(9, 9), "the quorum was never forced")
	b.Apply(image.ForceRecords([]string{"11-a"}, b.Image().Index()+1)...)
	require.False(t, missed(1, 1))
	require.True(t, missed(11, 11))
	require.True(t, missed(9, 9), "only the lost metadata knew this broker")
	b.AddBroker(command.BrokerRegistered{ID: 11})
	require.False(t, missed(11, 11))
	require.True(t, missed(11, 12), "the old logs return after a replacement")
}
