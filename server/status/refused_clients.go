package status

import (
	"cmp"
	"maps"
	"slices"
	"time"

	"strandline/admin/report"
	"strandline/internal/cluster"
)

func (r *Reporter) localRefusedClients(now time.Time) (all []report.RefusedClient) {
	for _, refusal := range r.Parts.Clients.Refusals(now) {
		all = append(all, report.RefusedClient{
			ClientIdentity: report.ClientIdentity(refusal.Client),
			API:            refusal.API,
			APIVersion:     refusal.Version,
			NeedsLegacyKey: refusal.NeedsLegacyKey,
			AgeMs:          now.Sub(refusal.At).Milliseconds(),
		})
	}
	return all
}

// mergeRefusedClients lists each client once for each refused version of an API, the latest refusal first.
func mergeRefusedClients(shares map[cluster.BrokerID]report.ConnectedClients) (all []report.RefusedClient) {
	for _, id := range slices.Sorted(maps.Keys(shares)) {
		for _, c := range shares[id].Refused {
			at := slices.IndexFunc(all, func(known report.RefusedClient) bool {
				return known.ClientIdentity == c.ClientIdentity && known.API == c.API && known.APIVersion == c.APIVersion
			})
			if at < 0 {
				at = len(all)
				all = append(all, c)
			}
			all[at].AgeMs = min(all[at].AgeMs, c.AgeMs)
			all[at].Brokers = append(all[at].Brokers, id)
		}
	}
	slices.SortStableFunc(all, func(a, b report.RefusedClient) int { return cmp.Compare(a.AgeMs, b.AgeMs) })
	return all
}
