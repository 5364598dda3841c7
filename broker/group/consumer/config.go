package consumer

import (
	"time"

	"strandline/broker/group/classic"
)

// MigrationPolicy is the value of group.consumer.migration.policy. It says in which directions a non-empty group may
// switch between the classic and KIP-848 protocols.
type MigrationPolicy string

// The values of group.consumer.migration.policy.
const (
	Bidirectional     MigrationPolicy = "bidirectional"
	UpgradeOnly       MigrationPolicy = "upgrade"
	DowngradeOnly     MigrationPolicy = "downgrade"
	MigrationDisabled MigrationPolicy = "disabled"
)

func (p MigrationPolicy) allowsUpgrade() bool   { return p == Bidirectional || p == UpgradeOnly }
func (p MigrationPolicy) allowsDowngrade() bool { return p == Bidirectional || p == DowngradeOnly }

// Config holds a group's effective settings: the broker's group.consumer.* keys,
// overridden by the group's three consumer.* keys.
type Config struct {
	// MaxSize is how many members a group may have, at least 1.
	MaxSize int
	// SessionTimeout is how long a member may go without a heartbeat; positive.
	SessionTimeout time.Duration
	// HeartbeatInterval is sent to members. It is positive.
	HeartbeatInterval time.Duration
	// AssignmentInterval is the minimum time between target assignments (KIP-1263). Zero means no minimum.
	AssignmentInterval time.Duration
	// RegexRefreshInterval is how often regex subscriptions are matched again when no topic has been created.
	RegexRefreshInterval time.Duration
	// Assignors lists the assignors that members may request: Uniform, Range or both. The first is the default.
	Assignors []string
	Migration MigrationPolicy
	// Classic applies to members that use the classic protocol, and to the group after a downgrade.
	Classic classic.Config
}

// Env holds the settings and topic metadata that a group needs to handle a request or timer.
type Env struct {
	Config Config
	Topics Topics
}
