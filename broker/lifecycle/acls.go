package lifecycle

import (
	"cmp"
	"errors"
	"fmt"

	"strandline/internal/cluster"
	"strandline/metadata/config"
	"strandline/metadata/image"
)

var (
	// ErrACLsUnenforced stops a broker through which other machines could bypass the cluster's ACLs.
	ErrACLsUnenforced = errors.New("the cluster has ACLs, but this broker has no authorizer")
	// ErrAuthorizerLost stops such a broker in a cluster without ACLs, whose records only super users could read.
	ErrAuthorizerLost = errors.New("this broker had an authorizer, but has none now")
	// ErrClosedRecordsInherited stops such a broker after a recovery or an attachment that brought no ACL along.
	ErrClosedRecordsInherited = errors.New(
		"the cluster has taken topics from one with ACLs or an authorizer, but this broker has no authorizer")
	// ErrLoginsLost stops a broker without an authorizer that would serve everybody what it served only after a login.
	ErrLoginsLost = errors.New("this broker asked every client for a login, but now admits some without one")
)

// CheckACLsEnforced returns one of those errors with its remedy if the broker must not serve a cluster with this
// metadata.
func CheckACLsEnforced(img *image.Image, b *config.Broker) error {
	listener := b.ExposedListener()
	if listener == "" {
		return nil
	}
	var why error
	switch closure := ClosureOf(img, b); {
	case img.Access().ACLs.Len() > 0:
		why = ErrACLsUnenforced
	case closure == image.ClosedByAuthorizer:
		why = ErrAuthorizerLost
	case img.InheritsClosedRecords():
		why = ErrClosedRecordsInherited
	case closure == image.ClosedByLogins && !b.DemandsLogins():
		why, listener = ErrLoginsLost, cmp.Or(b.OpenClientListener(), listener)
	default:
		return nil
	}
	return fmt.Errorf("%w and listens beyond loopback, at %s. %s", why, listener, b.ExposureRemedy())
}

// ClosureOf returns the mark that a broker registers. Only settings that admit everybody on purpose take a mark back.
// So a start on loopback without any security does not open the way for one on other addresses.
func ClosureOf(img *image.Image, b *config.Broker) image.Closure {
	registered := img.ClosureOf(cluster.BrokerID(b.NodeID))
	admitsEverybody := b.AuthorizerReportOnly || (b.AllowIfNoACL && !b.HasLogins())
	switch {
	case b.Authorizer && !admitsEverybody:
		return image.ClosedByAuthorizer
	case !b.Authorizer && registered == image.ClosedByAuthorizer:
		return registered // logins do not replace it, because every user would read everything
	case b.DemandsLogins():
		return image.ClosedByLogins
	case b.Authorizer || b.Nodes.AcceptsPlaintext(): // the latter is a step of opening a running cluster
		return image.Open
	}
	return registered
}
