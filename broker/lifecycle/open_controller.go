package lifecycle

import (
	"fmt"

	"strandline/metadata/config"
	"strandline/metadata/image"
)

// CheckControllerSecured returns an error with its remedy if a node that is only a controller has lost its security
// settings. No broker could reach it, but any other program could read its metadata, with the users' credentials.
func CheckControllerSecured(img *image.Image, b *config.Broker) error {
	listener := b.OpenControllerListener()
	if listener == "" || !img.HasSecuredQuorum() {
		return nil
	}
	return fmt.Errorf(
		"the brokers reach their controllers with TLS or SASL, but this one has neither and listens at %s. "+
			"Give it its security settings. To let every program act as a node on purpose, add this line instead:\n"+
			"  node.principals=User:ANONYMOUS",
		listener,
	)
}
