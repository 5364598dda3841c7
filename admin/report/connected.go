package report

import (
	"cmp"
	"slices"
	"strings"

	"strandline/internal/cluster"
)

// ConnectedClientsPath is the status path of `cluster clients`.
const ConnectedClientsPath = "/clients/connected"

// ConnectedClients lists the clients that are connected, or have sent a request in about the last minute.
type ConnectedClients struct {
	Clients []ConnectedClient `json:"clients"` // the most bytes first
	// Addresses are those with the most connections, in that order. They include omitted clients.
	Addresses []AddressConnections `json:"addresses,omitempty"`
	// Omitted is the largest number of quiet clients that any broker has left out.
	Omitted    int                `json:"omitted,omitempty"`
	Unanswered []UnansweredBroker `json:"unanswered,omitempty"`
	// Refused has the clients of the last hour whose requests were too old, the latest first.
	Refused []RefusedClient `json:"refused,omitempty"`
}

// RefusedClient is a client that has sent too old a version of an API.
type RefusedClient struct {
	ClientIdentity
	API        string `json:"api"`
	APIVersion int16  `json:"apiVersion"`
	// NeedsLegacyKey says that compat.legacy.clients would let the request pass.
	NeedsLegacyKey bool               `json:"needsLegacyKey"`
	AgeMs          int64              `json:"ageMs"` // of the latest refusal
	Brokers        []cluster.BrokerID `json:"brokers,omitempty"`
}

// AddressConnections counts the open connections of all clients at one IP address.
type AddressConnections struct {
	Address     string `json:"address"`
	Connections int    `json:"connections"`
}

// ClientIdentity tells clients apart. A field is empty if it is unknown. Clients choose the last three themselves.
type ClientIdentity struct {
	Address  string `json:"address"`
	User     string `json:"user"`
	ClientID string `json:"clientId"`
	Library  string `json:"library"`
	Version  string `json:"version"`
}

// Text joins the fields, for searches.
func (c ClientIdentity) Text() string {
	return strings.Join([]string{c.Address, c.User, c.ClientID, c.Library, c.Version}, " ")
}

// ConnectedClient sums the connections that have one identity. In is towards the brokers.
type ConnectedClient struct {
	ClientIdentity
	Connections       int     `json:"connections"`
	RequestsPerSecond float64 `json:"requestsPerSecond"`
	BytesInPerSecond  float64 `json:"bytesInPerSecond"`
	BytesOutPerSecond float64 `json:"bytesOutPerSecond"`
}

// ConnectedClientMeasures are the numbers that connected clients are ranked by.
var ConnectedClientMeasures = map[string]func(ConnectedClient) float64{
	"bytes":       func(c ConnectedClient) float64 { return c.BytesInPerSecond + c.BytesOutPerSecond },
	"requests":    func(c ConnectedClient) float64 { return c.RequestsPerSecond },
	"connections": func(c ConnectedClient) float64 { return float64(c.Connections) },
}

// RankConnectedClients sorts clients by one of ConnectedClientMeasures, the highest first.
func RankConnectedClients(clients []ConnectedClient, measureName string) {
	measure := ConnectedClientMeasures[measureName]
	slices.SortFunc(clients, func(a, b ConnectedClient) int {
		return cmp.Or(cmp.Compare(measure(b), measure(a)), cmp.Compare(b.Connections, a.Connections),
			strings.Compare(a.Address, b.Address), strings.Compare(a.User, b.User), strings.Compare(a.ClientID, b.ClientID),
			strings.Compare(a.Library, b.Library), strings.Compare(a.Version, b.Version))
	})
}
