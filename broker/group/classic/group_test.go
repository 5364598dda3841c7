package classic

import (
	"strconv"
	"syscall"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"strandline/broker/group"
)

var generous = Config{MaxSessionTimeout: time.Hour, MaxSize: 10}

func request(token group.RequestToken, id string) group.JoinRequest {
	return group.JoinRequest{
		Token:          token,
		NewMemberID:    id,
		ProtocolType:   group.ConsumerProtocol,
		SessionTimeout: time.Minute,
		Protocols:      []group.Protocol{{Name: "range", Metadata: metadata("t")}},
	}
}

func TestWhatAGroupShowsOfItself(t *testing.T) {
	g := New(generous, "g", start)
	require.Equal(t, "g", g.ID())
	require.Equal(t, group.Classic, g.Listing().Type)
	require.Empty(t, g.Protocol())

	g.Join(start, request(1, "m1"))
	g.Tick(start)
	require.Equal(t, "range", g.Protocol())
	require.Equal(t, group.Listing{
		GroupID:      "g",
		ProtocolType: "consumer",
		State:        group.CompletingRebalance,
		Type:         group.Classic,
	}, g.Listing())

	g.Upgrade(start)
	require.ErrorIs(t, g.CheckUpgradeToConsumerGroup(10), group.ErrGroupIDNotFound)
	require.Empty(t, g.Rebalance(start))
	_, err := g.Delete(start)
	require.ErrorIs(t, err, group.ErrGroupIDNotFound)
}

// A new member's id is the caller's to choose; one that is taken is no harm.
func TestANewMembersIDIsNew(t *testing.T) {
	g := New(generous, "g", start)
	require.Empty(t, g.Join(start, request(1, "m1")).Replies)
	pending := request(2, "m2")
	pending.RequireMemberID = true
	g.Join(start, pending)
	for _, id := range []string{"", "m1", "m2"} {
		fx := g.Join(start, request(3, id))
		require.ErrorIs(t, fx.Replies[0].Err, group.ErrInvalidRequest, id)
	}
	require.Len(t, g.Members(), 1)
	require.Equal(t, []group.RequestToken{1}, g.WaitingRequests())
}

func TestRecordsThatCannotBeLoaded(t *testing.T) {
	key := group.MetadataKey("g").Append(nil)
	_, err := Load(generous, "g", start, []group.Record{{Key: key, Value: []byte("x")}})
	require.ErrorIs(t, err, group.ErrMalformedRecord)
	_, err = Load(generous, "g", start, []group.Record{{Key: key, Value: []byte("\x00\x09")}})
	require.ErrorIs(t, err, group.ErrUnknownRecord)

	// Those of others, and of offsets, are not the group's; of its own the last counts.
	records := []group.Record{
		group.MetadataRecord("g", group.Metadata{Generation: 3}),
		group.MetadataRecord("g", group.Metadata{Generation: 4}),
		group.MetadataRecord("h", group.Metadata{Generation: 5}),
		{Key: group.OffsetKey("g", "t", 0).Append(nil), Value: []byte{0, 4}},
		{Key: []byte("x")},
	}
	g, err := Load(generous, "g", start, records)
	require.NoError(t, err)
	require.Equal(t, int32(4), g.Generation())
	g, err = Load(generous, "g", start, append(records, group.MetadataTombstone("g")))
	require.NoError(t, err)
	require.Zero(t, g.Generation())
}

// A record that names members twice, or a leader that is not a member, makes a
// sound group.
func TestARecordThatContradictsItself(t *testing.T) {
	m := group.MemberMetadata{MemberID: "m1", InstanceID: "A", SessionTimeout: time.Second}
	twin, namesake := m, m
	twin.InstanceID, namesake.MemberID = "B", "m2"
	g, err := Load(generous, "g", start, []group.Record{group.MetadataRecord("g", group.Metadata{
		ProtocolType: "consumer",
		Protocol:     "range",
		Leader:       "m9",
		Generation:   1,
		Members:      []group.MemberMetadata{m, twin, namesake},
	})})
	require.NoError(t, err)
	require.Len(t, g.Members(), 1)
	recorded, err := group.ParseMetadata(g.Record().Value)
	require.NoError(t, err)
	require.Equal(t, "m1", recorded.Leader)
	check(t, g, nil)
}

func TestADowngradeNeedsAProtocol(t *testing.T) {
	members := []Member{
		{MemberID: "a", Protocols: []group.Protocol{{Name: "range"}}},
		{MemberID: "b", Protocols: []group.Protocol{{Name: "rr"}}},
	}
	assign := func(Member, string) ([]byte, error) { return nil, group.ErrMalformedRecord }
	_, err := DowngradeFromConsumerGroup(generous, "g", start, 5, members, assign)
	require.ErrorIs(t, err, group.ErrInconsistentProtocol)
	_, err = DowngradeFromConsumerGroup(generous, "g", start, 5, members[:1], assign)
	require.ErrorIs(t, err, group.ErrMalformedRecord)
}

// The protocols of a member are as many as its request has room for: to count them
// must not hold up the other groups.
func TestManyProtocols(t *testing.T) {
	g := New(generous, "g", start)
	names := make([]group.Protocol, 300_000)
	for i := range names {
		names[i].Name = strconv.Itoa(i)
	}
	// Processor time, unlike wall time, does not grow on a busy machine.
	used := func() time.Duration {
		var u syscall.Rusage
		require.NoError(t, syscall.Getrusage(syscall.RUSAGE_SELF, &u))
		return time.Duration(u.Utime.Nano())
	}
	before := used()
	for token, id := range []string{"m1", "m2", "m3"} {
		req := request(group.RequestToken(token+1), id)
		req.Protocols = names
		g.Join(start, req)
	}
	g.Tick(start)
	require.Equal(t, "0", g.Protocol())
	require.Less(t, used()-before, 20*time.Second)
}
