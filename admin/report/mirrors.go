package report

import "strandline/broker/mirror"

// MirrorsPath is the status path of Mirrors. The query parameter "name" selects one mirror, and "topic" one topic.
const MirrorsPath = "/mirrors/status"

// Paths of the actions on mirrors. Each takes the query parameter "name".
const (
	// CreateMirrorPath and AlterMirrorPath take a mirror.Change as their body, and return a mirror.Changed.
	CreateMirrorPath = "/mirrors/create"
	AlterMirrorPath  = "/mirrors/alter"
	DeleteMirrorPath = "/mirrors/delete"
	// PromoteMirrorPath and FailOverMirrorPath return a mirror.Promotion. They take "topic" any number
	// of times, and change the topics only with "execute=true". "timeout", such as 30s, limits the checks of a promotion.
	// With "allow-hidden-groups=true", a promotion accepts that the source may not list all groups.
	// Attempts with the same "run", a unique text, share one comparison of schemas.
	PromoteMirrorPath  = "/mirrors/promote"
	FailOverMirrorPath = "/mirrors/failover"
)

// Mirrors describes the cluster's mirrors, sorted by name.
type Mirrors struct {
	Mirrors    []mirror.Status    `json:"mirrors"`
	Unanswered []UnansweredBroker `json:"unanswered,omitempty"`
}
