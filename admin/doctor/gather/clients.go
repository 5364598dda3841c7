package gather

import (
	"context"

	"strandline/admin/client"
	"strandline/admin/doctor"
	"strandline/admin/report"
)

// readRefusedClients gives the facts their RefusedClients or their RefusedClientsError.
func readRefusedClients(ctx context.Context, c *client.Flags, facts *doctor.Facts) {
	var clients report.ConnectedClients
	err := c.WithConn(ctx, func(ctx context.Context, conn *client.Connection) error {
		seed := conn.SeedBrokers()[0]
		if client.DeniesBrokerConfigs(ctx, seed) { // a denied request would put a warning into the audit log
			facts.RefusedClientsError = needsDescribeConfigs
			return nil
		}
		return client.GetStatusFrom(ctx, seed, report.ConnectedClientsPath, &clients)
	})
	if err != nil {
		facts.RefusedClientsError = reasonOf(err)
	}
	facts.RefusedClients = clients.Refused
}
