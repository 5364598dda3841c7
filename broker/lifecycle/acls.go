package lifecycle

import (
	"errors"
	"fmt"

	"strandline/metadata/config"
	"strandline/metadata/image"
)

// ErrACLsUnenforced stops a broker through which other machines could bypass the cluster's ACLs.
var ErrACLsUnenforced = errors.New("the cluster has ACLs, but this broker has no authorizer")

// CheckACLsEnforced returns an ErrACLsUnenforced with its remedy if the broker must not serve a cluster with this
// metadata.
func CheckACLsEnforced(img *image.Image, b *config.Broker) error {
	if img.Access().ACLs.Len() == 0 {
		return nil
	}
	if listener := b.ExposedListener(); listener != "" {
		return fmt.Errorf("%w and listens beyond loopback, at %s. %s", ErrACLsUnenforced, listener, b.ExposureRemedy())
	}
	return nil
}
