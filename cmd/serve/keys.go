package serve

import (
	"context"

	"strandline/broker/dynamic"
	"strandline/metadata/keystore"
)

// openKeys loads the key and trust stores of the TLS listeners.
func (n *Node) openKeys(context.Context) (err error) {
	if n.keys, err = keystore.OpenSet(n.cfg.Broker.TLS, n.cfg.Logger, n.registry); err != nil {
		return &ExitError{Code: ExitConfig, Err: err}
	}
	n.onClose("key stores", n.keys.Close)
	if n.keyChanges, err = dynamic.OpenStores(&n.cfg.Broker, n.keys, n.cfg.FS); err != nil {
		return &ExitError{Code: ExitConfig, Err: err}
	}
	return nil
}
