package status

import (
	"cmp"
	"context"
	"maps"
	"slices"
	"time"

	"strandline/admin/report"
	"strandline/broker/extension"
	"strandline/internal/cluster"
)

const (
	connectedClientsMax = 2000 // that a broker reports for each measure
	brokerAddressesMax  = 100  // that a broker reports
	clusterAddressesMax = 3    // in the merged response
)

var connectedClientsCall = brokerCall[report.ConnectedClients]{
	"status.connected-clients", (*Reporter).localConnectedClients,
}

func (r *Reporter) localConnectedClients(cluster.TopicID) report.ConnectedClients {
	var all []report.ConnectedClient
	addresses := map[string]int{}
	for id, u := range r.Parts.Clients.Usage(time.Now()) {
		addresses[id.Address] += u.Connections
		all = append(all, report.ConnectedClient{
			ClientIdentity:    report.ClientIdentity(id),
			Connections:       u.Connections,
			RequestsPerSecond: float64(u.Requests) / u.Period.Seconds(),
			BytesInPerSecond:  float64(u.ReceivedBytes) / u.Period.Seconds(),
			BytesOutPerSecond: float64(u.SentBytes) / u.Period.Seconds(),
		})
	}
	busiest := map[report.ConnectedClient]bool{}
	for by := range report.ConnectedClientMeasures {
		report.RankConnectedClients(all, by)
		for _, c := range all[:min(len(all), connectedClientsMax)] {
			busiest[c] = true
		}
	}
	return report.ConnectedClients{
		Clients:   slices.Collect(maps.Keys(busiest)),
		Addresses: mostConnectedAddresses(addresses, brokerAddressesMax),
		Omitted:   len(all) - len(busiest),
		Refused:   r.localRefusedClients(time.Now()),
	}
}

// connectedClients sums each client's connections and rates over all brokers.
func (r *Reporter) connectedClients(ctx context.Context, q Query) (report.ConnectedClients, error) {
	shares, unanswered := connectedClientsCall.gather(ctx, r, q)
	response := report.ConnectedClients{Unanswered: unanswered, Refused: mergeRefusedClients(shares)}
	sums := map[report.ClientIdentity]report.ConnectedClient{}
	addresses := map[string]int{}
	var all []report.ConnectedClient
	for _, share := range shares {
		response.Omitted = max(response.Omitted, share.Omitted)
		for _, a := range share.Addresses {
			addresses[a.Address] += a.Connections
		}
		all = append(all, share.Clients...)
	}
	unifyOwnCommands(all)
	for _, c := range all {
		sum := sums[c.ClientIdentity]
		c.Connections += sum.Connections
		c.RequestsPerSecond += sum.RequestsPerSecond
		c.BytesInPerSecond += sum.BytesInPerSecond
		c.BytesOutPerSecond += sum.BytesOutPerSecond
		sums[c.ClientIdentity] = c
	}
	response.Addresses = mostConnectedAddresses(addresses, clusterAddressesMax)
	response.Clients = slices.AppendSeq([]report.ConnectedClient{}, maps.Values(sums))
	report.RankConnectedClients(response.Clients, "bytes")
	return response, nil
}

// unifyOwnCommands gives one identity to a user's strandline commands at one address. They send two software names,
// which steer zone routing, and none on the connection that tests their login.
func unifyOwnCommands(clients []report.ConnectedClient) {
	isOwn := func(c report.ConnectedClient) bool {
		return c.ClientID == extension.CLIClientID &&
			slices.Contains([]string{"", extension.CLIClientID, extension.CLISoftwareName}, c.Library)
	}
	type origin struct{ address, user string }
	versions := map[origin]string{}
	for _, c := range clients {
		if isOwn(c) {
			at := origin{c.Address, c.User}
			versions[at] = max(versions[at], c.Version)
		}
	}
	for i, c := range clients {
		if isOwn(c) {
			clients[i].Library = "strandline"
			clients[i].Version = cmp.Or(c.Version, versions[origin{c.Address, c.User}])
		}
	}
}

func mostConnectedAddresses(connections map[string]int, limit int) (most []report.AddressConnections) {
	for address, count := range connections {
		if count > 0 {
			most = append(most, report.AddressConnections{Address: address, Connections: count})
		}
	}
	slices.SortFunc(most, func(a, b report.AddressConnections) int {
		return cmp.Or(cmp.Compare(b.Connections, a.Connections), cmp.Compare(a.Address, b.Address))
	})
	return most[:min(len(most), limit)]
}
