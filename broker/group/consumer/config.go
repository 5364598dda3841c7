package consumer

import (
	"time"

	"strandline/broker/group/classic"
)

// MigrationPolicy is group.consumer.migration.policy: which changes of protocol
// a group with members may make.
type MigrationPolicy string

// The values of group.consumer.migration.policy.
const (
	Bidirectional     MigrationPolicy = "bidirectional"
	UpgradeOnly       MigrationPolicy = "upgrade"
	DowngradeOnly     MigrationPolicy = "downgrade"
	MigrationDisabled MigrationPolicy = "disabled"
)

func (p MigrationPolicy) upgrades() bool   { return p == Bidirectional || p == UpgradeOnly }
func (p MigrationPolicy) downgrades() bool { return p == Bidirectional || p == DowngradeOnly }

// Config holds a group's effective settings: the broker's group.consumer.* keys,
// overridden by the group's three consumer.* keys.
type Config struct {
	// MaxSize is how many members a group may have, at least 1.
	MaxSize int
	// SessionTimeout is how long a member may go without a heartbeat; positive.
	SessionTimeout time.Duration
	// HeartbeatInterval is sent to members. It is positive.
	HeartbeatInterval time.Duration
	// AssignmentInterval is the least time from one target assignment to the
	// next (KIP-1263); 0: none.
	AssignmentInterval time.Duration
	// RegexRefreshInterval is how often regex subscriptions are matched again when no topic has been created.
	RegexRefreshInterval time.Duration
	// Assignors are the assignors that members may ask for, the default first;
	// at least one of Uniform and Range.
	Assignors []string
	Migration MigrationPolicy
	// Classic applies to members that use the classic protocol, and to the group after a downgrade.
	Classic classic.Config
}

// Env holds the settings and topic metadata for an event.
type Env struct {
	Config Config
	Topics Topics
}
