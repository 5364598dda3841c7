package report

import "strandline/internal/cluster"

// TrafficPath is the status path that returns Traffic.
const TrafficPath = "/topics/traffic"

// Traffic says how fast clients write and read now. Replication is not included. Each
// broker measures since the previous traffic request, or briefly if that was long ago.
type Traffic struct {
	Total      Rate                      `json:"total"`
	Brokers    map[cluster.BrokerID]Rate `json:"brokers"`
	Topics     map[string]Rate           `json:"topics"` // by topic id, without idle topics
	Unanswered []UnansweredBroker        `json:"unanswered,omitempty"`
}

// Rate is the bytes of record batches a second that clients produce and fetch.
type Rate struct {
	In  float64 `json:"inBytesPerSecond"`
	Out float64 `json:"outBytesPerSecond"`
}

// Plus returns the sum of two rates.
func (r Rate) Plus(o Rate) Rate { return Rate{r.In + o.In, r.Out + o.Out} }
