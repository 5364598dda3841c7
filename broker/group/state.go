package group

// Type is a kind of group, as ListGroups names it (KIP-848).
type Type string

// The types of groups.
const (
	Classic  Type = "classic"
	Consumer Type = "consumer"
	Share    Type = "share"
	Streams  Type = "streams"
)

// State is the state of a group, as ListGroups and DescribeGroups name it.
type State string

// Group states. Only classic groups use PreparingRebalance and CompletingRebalance. Assigning and Reconciling belong to
// the KIP-848 protocol.
const (
	// Empty: the group has no members, but may have offsets.
	Empty State = "Empty"
	// PreparingRebalance: the group waits for its members to join.
	PreparingRebalance State = "PreparingRebalance"
	// CompletingRebalance: the leader's assignment is awaited.
	CompletingRebalance State = "CompletingRebalance"
	// Assigning: the group epoch is ahead of the target assignment's epoch.
	Assigning State = "Assigning"
	// Reconciling: a member is on the way to its target assignment.
	Reconciling State = "Reconciling"
	// Stable: every member has its assignment.
	Stable State = "Stable"
	// NotReady: the topics of a Streams group are missing or wrong.
	NotReady State = "NotReady"
	// Dead: there is no such group any more.
	Dead State = "Dead"
)

// ConsumerProtocol is the protocol type of consumers: the classic groups of
// that type carry subscriptions and assignments that the broker can read.
const ConsumerProtocol = "consumer"

// Description is a classic group as DescribeGroups shows it.
type Description struct {
	State        State
	ProtocolType string
	// Protocol and the members' Metadata are set only while the group is Stable.
	Protocol string
	Members  []MemberDescription
}

// MemberDescription is a member of a Description. The slices are the group's:
// not to be changed.
type MemberDescription struct {
	MemberID   string
	InstanceID string
	Client     Client
	Metadata   []byte
	Assignment []byte
}
