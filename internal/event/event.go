// Package event names the kinds of events. An event is a log line that its node keeps for `strandline cluster events`.
// A line becomes one by an attribute:
//
//	logger.Info("broker registered", "broker", id, event.Key, event.Broker)
//
// Every warning and error is an event without that attribute too. Package server/events keeps them.
//
// Goroutines: none.
package event

// Key is the attribute whose value is a kind.
const Key = "event"

// The kinds. They are stored, and users' scripts read them.
const (
	Change         = "change"          // a client has changed something
	Start          = "start"           // the node is ready
	Stop           = "stop"            // the node begins to stop
	UncleanStop    = "unclean-stop"    // the node's last run ended without a stop
	Broker         = "broker"          // the controller has registered, unfenced or unregistered a broker
	Fenced         = "fenced"          // the controller has fenced or sidelined a broker
	Controller     = "controller"      // the node has become the active controller
	ForcedQuorum   = "forced-quorum"   // the node leads after `strandline cluster force-quorum`
	Leaders        = "leaders"         // partitions have changed their leaders
	OffsetsExpired = "offsets-expired" // a group has lost offsets to offsets.retention.minutes
	FailedLogins   = "failed-logins"   // a count of failed logins
	Denied         = "denied"          // a count of one principal's denied requests
	Resolved       = "resolved"        // an outage of the store or of a disk has ended
	Dropped        = "dropped"         // events are missing here
	Problem        = "problem"         // a warning or an error of no other kind
)

// Kinds lists every kind.
var Kinds = []string{
	Change, Start, Stop, UncleanStop, Broker, Fenced, Controller, Leaders, OffsetsExpired, FailedLogins, Denied, Resolved,
	Dropped, Problem, ForcedQuorum,
}

// The attributes with the effect of a change of configs or quotas. Release 0.11 wrote none of them.
const (
	// OldPrefix and NewPrefix come before a changed key's name. The values are those in effect, and so may be inherited.
	OldPrefix = "old."
	NewPrefix = "new."
	// RemovedKey lists the changed keys that are no longer set, with commas.
	RemovedKey = "removed"
	// MoreKeysKey counts the changed keys for which the line had no room.
	MoreKeysKey = "more_keys"
)

// BriefPrefix comes before the key of an attribute that has a long error. Its value is that error in short, which people
// are shown instead. Release 0.12 wrote none.
const BriefPrefix = "brief."

// CutMark ends a text that was too long to be kept whole.
const CutMark = "..."

// Hidden stands for a value that DescribeConfigs would not show.
const Hidden = "(hidden)"
