package serve

import (
	"context"

	"strandline/broker/dynamicconfig"
	"strandline/internal/keystore"
	"strandline/server/certificates"
)

// openKeyStores loads the key and trust stores of the TLS listeners.
func (n *Node) openKeyStores(context.Context) (err error) {
	if n.keys, err = keystore.OpenSet(n.cfg.Broker.TLS, n.cfg.Logger, n.registry); err != nil {
		return &ExitError{Code: ExitConfig, Err: err}
	}
	n.onClose("key stores", n.keys.Close)
	if n.keyChanges, err = dynamicconfig.OpenTLSStores(&n.cfg.Broker, n.keys, n.cfg.FS); err != nil {
		return &ExitError{Code: ExitConfig, Err: err}
	}
	return nil
}

// watchCertificates starts the warnings of expiring certificates. It does not wait for the cluster, because an expired
// certificate can keep this node from joining.
func (n *Node) watchCertificates() *certificates.Watch {
	watch := certificates.Start(certificates.Config{
		Listeners:      n.keys.ByListener(),
		OAuthProviders: n.sasl.ProviderStores(),
		Image:          n.meta.ImageIfOpen,
		Logger:         n.cfg.Logger,
	})
	n.onClose("certificate warnings", watch.Close)
	return watch
}
