package group

// RebalanceKind is a kind of reason for a rebalance. Its values appear in JSON output, so they must not change.
type RebalanceKind string

// The kinds of reasons. Text explains each.
const (
	MemberJoined        RebalanceKind = "joined"
	MemberRejoined      RebalanceKind = "rejoined"
	MemberReplaced      RebalanceKind = "replaced"
	SubscriptionChanged RebalanceKind = "subscription-changed"
	RegexResolved       RebalanceKind = "regex-resolved"
	MemberChanged       RebalanceKind = "member-changed"
	TopicsChanged       RebalanceKind = "topics-changed"
	StreamsInputChanged RebalanceKind = "topics-or-settings-changed"
	PartitionUnassigned RebalanceKind = "partition-unassigned"

	MemberLeft       RebalanceKind = "left"
	MemberRemoved    RebalanceKind = "removed"
	GroupFull        RebalanceKind = "group-full"
	SessionExpired   RebalanceKind = "session-timeout"
	StaticMemberGone RebalanceKind = "static-member-timeout"
	FirstJoinExpired RebalanceKind = "first-join-timeout"
	JoinTimedOut     RebalanceKind = "join-timeout"
	SyncTimedOut     RebalanceKind = "sync-timeout"
	RevokeTimedOut   RebalanceKind = "revocation-timeout"
)

var rebalanceKinds = map[RebalanceKind]struct {
	departure bool
	text      string
}{
	MemberJoined:        {false, "the member joined"},
	MemberRejoined:      {false, "the member rejoined to ask for a new assignment"},
	MemberReplaced:      {false, "the member replaced another with the same group.instance.id"},
	SubscriptionChanged: {false, "the member changed its subscription"},
	RegexResolved:       {false, "the member subscribed with a new regular expression"},
	MemberChanged:       {false, "the member changed its assignor, process id or client tags"},
	TopicsChanged:       {false, "the subscribed topics, their partitions or their racks changed"},
	StreamsInputChanged: {false, "the topology's topics or the group's standby settings changed"},
	PartitionUnassigned: {false, "a partition of a subscribed topic was assigned to no member"},

	MemberLeft:       {true, "the member left"},
	MemberRemoved:    {true, "an admin client removed the member"},
	GroupFull:        {true, "the member was removed because the group exceeds group.max.size"},
	SessionExpired:   {true, "the member sent no heartbeat within its session timeout"},
	StaticMemberGone: {true, "the static member left and did not return within its session timeout"},
	FirstJoinExpired: {true, "the new member timed out while it waited for the others to rejoin"},
	JoinTimedOut:     {true, "the member did not rejoin within the rebalance timeout (max.poll.interval.ms)"},
	SyncTimedOut:     {true, "the member sent no SyncGroup within the rebalance timeout (max.poll.interval.ms)"},
	RevokeTimedOut:   {true, "the member did not revoke partitions within the rebalance timeout (max.poll.interval.ms)"},
}

// Text returns the reason as a sentence for operators.
func (k RebalanceKind) Text() string { return rebalanceKinds[k].text }

// IsDeparture reports whether the member is no longer in the group.
func (k RebalanceKind) IsDeparture() bool { return rebalanceKinds[k].departure }

// RebalanceCause says why a classic group's members must rejoin, or why another group's epoch rose.
type RebalanceCause struct {
	Kind RebalanceKind
	// MemberID and Client are empty if no member is the cause.
	MemberID string
	Client   Client
	// ClientReason is the reason in the member's JoinGroup or LeaveGroup (KIP-800), or "".
	ClientReason string
	// Ongoing is true if the member departed during a classic group's rebalance, so no new one began.
	Ongoing bool
}

// Kind tells a member that leaves from one that an admin client removes by its instance id.
func (l LeavingMember) Kind() RebalanceKind {
	if l.MemberID == "" {
		return MemberRemoved
	}
	return MemberLeft
}

// AddEpochCauses reports a new group epoch. It has the given causes, or else one of the fallback kind without a member.
func (e *Effects) AddEpochCauses(causes []RebalanceCause, fallback RebalanceKind) {
	if len(causes) == 0 {
		causes = []RebalanceCause{{Kind: fallback}}
	}
	e.Causes = append(e.Causes, causes...)
}
