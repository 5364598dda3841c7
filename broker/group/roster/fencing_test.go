package roster

import (
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"strandline/broker/group"
)

func TestWhoMaySendAHeartbeat(t *testing.T) {
	g := newGroup()
	g.add("m", "", CurrentAssignment{Epoch: 5, Previous: 3, Assigned: held(epochs{0: 3})})
	g.add("static", "i", CurrentAssignment{Epoch: 5})
	g.add("away", "j", CurrentAssignment{Epoch: group.LeaveStaticEpoch})
	g.add("lost", "", CurrentAssignment{Epoch: 5, State: Unknown})
	for name, c := range map[string]struct {
		id, instance string
		epoch        int32
		owned        []group.TopicPartitions
		room         int
		replaceable  bool
		want         string
		err          error
	}{
		"current epoch":               {id: "m", epoch: 5, want: "m"},
		"later epoch":                 {id: "m", epoch: 6, owned: owning(0), err: group.ErrFencedMemberEpoch},
		"previous epoch":              {id: "m", epoch: 3, owned: owning(0), want: "m"},
		"previous epoch, no list":     {id: "m", epoch: 3, err: group.ErrFencedMemberEpoch},
		"previous epoch, owns more":   {id: "m", epoch: 3, owned: owning(0, 1), err: group.ErrFencedMemberEpoch},
		"skipped epoch":               {id: "m", epoch: 4, owned: owning(0), err: group.ErrFencedMemberEpoch},
		"unknown state":               {id: "lost", epoch: 5, err: group.ErrFencedMemberEpoch},
		"unknown state, owns nothing": {id: "lost", epoch: 5, owned: owning(), want: "lost"},
		"unknown member":              {id: "new", epoch: 5, room: 1, err: group.ErrUnknownMember},
		"unknown instance":            {id: "m", instance: "k", epoch: 5, err: group.ErrUnknownMember},
		"another member's instance":   {id: "m", instance: "i", epoch: 5, err: group.ErrFencedInstance},
		"join":                        {id: "new", room: 1, want: "new"},
		"join of a full group":        {id: "new", err: group.ErrGroupMaxSize},
		"rejoin of a full group":      {id: "m", want: "m"},
		"instance in use":             {id: "new", instance: "i", err: group.ErrUnreleasedInstance},
		"instance that joins again":   {id: "static", instance: "i", want: "static"},
		"instance that yields":        {id: "new", instance: "i", replaceable: true, want: "static"},
		"instance that returns":       {id: "new", instance: "j", want: "away"},
	} {
		m, err := g.ResolveSender(HeartbeatSender{MemberID: c.id, InstanceID: c.instance, Epoch: c.epoch, Owned: c.owned},
			4+c.room, func(*Member) bool { return c.replaceable })
		if assert.ErrorIs(t, err, c.err, name) && err == nil {
			assert.Equal(t, c.want, m.ID, name)
		}
		require.Len(t, g.Members, 4, "only records add members")
	}
}

func TestWhoMayCommitAndFetchOffsets(t *testing.T) {
	g := newGroup()
	require.NoError(t, g.CheckMemberOffsetCommit(group.CommitRequest{Generation: -1}, false),
		"anybody may commit to an empty group")
	g.add("m", "", CurrentAssignment{Epoch: 5, Assigned: held(epochs{0: 3}), Revoking: held(epochs{1: 2})})
	commit := func(epoch int32, partitions ...int32) group.CommitRequest {
		req := group.CommitRequest{
			MemberID:   "m",
			Generation: epoch,
			Partitions: make([]group.CommitPartition, len(partitions)),
		}
		for i, p := range partitions {
			req.Partitions[i].TopicID, req.Partitions[i].Partition = orders, p
		}
		return req
	}
	for classic, stale := range map[bool]error{false: group.ErrStaleMemberEpoch, true: group.ErrIllegalGeneration} {
		for name, c := range map[string]struct {
			req group.CommitRequest
			err error
		}{
			"current epoch, any partition": {commit(5, 9), nil},
			"later epoch":                  {commit(6, 0), stale},
			"assigned since that epoch":    {commit(3, 0), nil},
			"being revoked":                {commit(2, 1), nil},
			"one was assigned later":       {commit(2, 1, 0), stale},
			"older epoch, not assigned":    {commit(4, 9), stale},
			"no member":                    {group.CommitRequest{Generation: -1}, group.ErrUnknownMember},
			"transaction without a member": {group.CommitRequest{Generation: -1, Transactional: true}, nil},
		} {
			assert.ErrorIs(t, g.CheckMemberOffsetCommit(c.req, classic), c.err, name)
		}
		assert.NoError(t, g.CheckMemberOffsetFetch("", -1, classic))
		assert.NoError(t, g.CheckMemberOffsetFetch("m", 5, classic))
		assert.ErrorIs(t, g.CheckMemberOffsetFetch("m", 4, classic), stale)
		assert.ErrorIs(t, g.CheckMemberOffsetFetch("other", 5, classic), group.ErrUnknownMember)
	}
	oldClient := group.CommitRequest{MemberID: "m", Generation: 5, NoMemberEpochs: true}
	require.ErrorIs(t, g.CheckMemberOffsetCommit(oldClient, false), group.ErrUnsupportedVersion)
	require.NoError(t, g.CheckMemberOffsetCommit(oldClient, true))
}
