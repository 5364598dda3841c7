package client

import (
	"context"
	"fmt"
	"maps"
	"net"
	"slices"
	"sync"
	"time"

	"strandline/admin/output"
	"strandline/admin/report"
	"strandline/broker/security/clientauth"
	"strandline/internal/cluster"
	"strandline/metadata/config"
)

// addressTimeout bounds the attempts to connect to the brokers, which run at once. It allows for one lost packet.
const addressTimeout = 2 * time.Second

// WarnOfBrokerAddresses warns of each advertised address that takes no connection from here, or that brokers share. It
// sends nothing, so no credentials reach a wrong address.
func (fl *Flags) WarnOfBrokerAddresses(ctx context.Context, nodes []report.Node) {
	dial := fl.security.Dial
	if dial == nil {
		dial = func(ctx context.Context, address string) (net.Conn, error) {
			return clientauth.DialHost(ctx, "tcp", address)
		}
	}
	brokers := servingBrokersByAddress(nodes)
	addresses := slices.Sorted(maps.Keys(brokers))
	errs := tryAddresses(ctx, dial, addresses)
	for i, address := range addresses {
		who := fmt.Sprint("broker ", brokers[address][0])
		if len(brokers[address]) > 1 {
			who = "brokers " + output.IDList(brokers[address])
			fl.Notef("warning: %s advertise the same address, %s; give each its own in advertised.listeners", who, address)
		}
		if errs[i] != nil && ctx.Err() == nil {
			fl.Notef(
				"warning: the advertised address %s of %s cannot be reached from here: %v; if clients cannot reach it either, correct advertised.listeners",
				address,
				who,
				dialCause(errs[i]),
			)
		}
	}
}

// servingBrokersByAddress leaves out the brokers whose state already says that they serve no clients.
func servingBrokersByAddress(nodes []report.Node) map[string][]cluster.BrokerID {
	brokers := map[string][]cluster.BrokerID{}
	for _, n := range nodes {
		serves := n.State == report.Active || n.State == report.Sidelined
		if serves && slices.Contains(n.Roles, config.RoleBroker) {
			brokers[n.Host] = append(brokers[n.Host], n.ID)
		}
	}
	return brokers
}

// tryAddresses returns an error or nil for each address.
func tryAddresses(ctx context.Context, dial Dialer, addresses []string) []error {
	ctx, cancel := context.WithTimeout(ctx, addressTimeout)
	defer cancel()
	errs := make([]error, len(addresses))
	var attempts sync.WaitGroup
	for i, address := range addresses {
		attempts.Go(func() {
			socket, err := dial(ctx, address)
			if err != nil {
				errs[i] = err
				return
			}
			_ = socket.Close()
		})
	}
	attempts.Wait()
	return errs
}
