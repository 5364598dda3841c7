package status

import (
	"context"
	"maps"
	"slices"

	"strandline/admin/report"
	"strandline/internal/cluster"
)

// reportedClientsMax is how many of its busiest clients a broker reports for each usage metric.
const reportedClientsMax = 200

var clientsCall = brokerCall[[]report.Client]{"status.clients", (*Reporter).localClientUsage}

func (r *Reporter) localClientUsage(cluster.TopicID) []report.Client {
	var clients []report.Client
	for _, u := range r.Parts.Quotas.Usage() {
		clients = append(clients, report.Client{
			User:          u.User,
			ClientID:      u.ClientID,
			Connections:   u.Connections,
			PeriodMs:      u.Period.Milliseconds(),
			ProducedBytes: u.Produced,
			FetchedBytes:  u.Fetched,
			Requests:      u.Requests,
			RequestMicros: u.Work.Microseconds(),
			Throttled:     u.Throttled,
		})
	}
	busiest := map[report.Client]bool{}
	for by := range report.ClientMeasures {
		report.RankClients(clients, by)
		for _, c := range clients[:min(len(clients), reportedClientsMax)] {
			busiest[c] = true
		}
	}
	return slices.Collect(maps.Keys(busiest))
}

// Clients returns each client's resource usage, summed over all brokers.
func (r *Reporter) Clients(ctx context.Context, q Query) (report.Clients, error) {
	shares, unanswered := clientsCall.gather(ctx, r, q)
	sums := map[[2]string]report.Client{}
	for _, clients := range shares {
		for _, c := range clients {
			key := [2]string{c.User, c.ClientID}
			sum := sums[key]
			c.PeriodMs = max(c.PeriodMs, sum.PeriodMs)
			c.Connections += sum.Connections
			c.ProducedBytes += sum.ProducedBytes
			c.FetchedBytes += sum.FetchedBytes
			c.Requests += sum.Requests
			c.RequestMicros += sum.RequestMicros
			c.Throttled += sum.Throttled
			sums[key] = c
		}
	}
	response := report.Clients{Clients: slices.AppendSeq([]report.Client{}, maps.Values(sums)), Unanswered: unanswered}
	report.RankClients(response.Clients, "produced")
	return response, nil
}
