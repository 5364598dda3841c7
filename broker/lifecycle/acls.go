package lifecycle

import (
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
)

// CheckACLsEnforced returns one of those errors with its remedy if the broker must not serve a cluster with this
// metadata.
func CheckACLsEnforced(img *image.Image, b *config.Broker) error {
	var why error
	switch {
	case img.Access().ACLs.Len() > 0:
		why = ErrACLsUnenforced
	case IsClosed(img, b):
		why = ErrAuthorizerLost
	case img.InheritsClosedRecords():
		why = ErrClosedRecordsInherited
	default:
		return nil
	}
	if listener := b.ExposedListener(); listener != "" {
		return fmt.Errorf("%w and listens beyond loopback, at %s. %s", why, listener, b.ExposureRemedy())
	}
	return nil
}

// IsClosed reports whether a broker registers config.ClosedFeature. Only an authorizer that admits everybody
// takes that back. So a start on loopback without an authorizer does not open the way for one on other addresses.
func IsClosed(img *image.Image, b *config.Broker) bool {
	if b.Authorizer {
		admitsEverybody := b.AuthorizerReportOnly || (b.AllowIfNoACL && !b.HasLogins())
		return !admitsEverybody
	}
	registered, exists := img.Broker(cluster.BrokerID(b.NodeID))
	if !exists {
		return false
	}
	_, closed := registered.Features[config.ClosedFeature]
	return closed
}
