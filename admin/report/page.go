package report

import (
	"encoding/json"

	"strandline/internal/cluster"
	"strandline/internal/finding"
)

// Paths of the status pages that this package describes.
const (
	ClusterPath  = "/cluster/status"
	TierPath     = "/tier/status"
	SegmentsPath = "/tier/segments"
	TopicPath    = "/topics/status"
	SizesPath    = "/topics/sizes"
)

// RecoveryPlanPath follows a run of `tier recover` that only plans. Kafka listeners serve it.
const RecoveryPlanPath = "/tier/recovery-plan"

// SchemasPath is followed by a request to the schema registry, as JSON. Kafka listeners answer
// it with a Page that holds the response, or has the status 501 if the broker has no registry.
const SchemasPath = "/schemas?"

// ClusterIDHeader carries the cluster id in the answers of the status pages. The
// commands compare it with the id that the bootstrap server reports.
const ClusterIDHeader = "Strandline-Cluster-Id"

// StaleHeader carries Page.Stale in the answers of the admin listener.
const StaleHeader = "Strandline-Stale"

// Page is a status page as a Kafka listener delivers it.
type Page struct {
	Status int    `json:"status"` // as in HTTP
	Error  string `json:"error,omitempty"`
	// Stale says that no controller confirmed the metadata behind the page.
	Stale bool            `json:"stale,omitempty"`
	Body  json.RawMessage `json:"body,omitempty"`
}

// Unanswered names a broker whose part of a page is missing.
type Unanswered struct {
	Broker cluster.BrokerID `json:"broker"`
	Error  string           `json:"error"`
}

// Sizes says what the cluster stores. The maps are by topic id.
type Sizes struct {
	// Local sums all replicas. It includes a deleted topic while a broker hosts it.
	Local      map[string]int64 `json:"localBytes"`
	Remote     map[string]int64 `json:"remoteBytes"`
	Deleting   []string         `json:"deleting"` // deleted topics that still have objects
	Unanswered []Unanswered     `json:"unanswered,omitempty"`
}

// ProbeMethod is the call between nodes that takes a Probe and returns a Probed. A
// node answers it from the moment that it listens.
const ProbeMethod = "status.node"

// Probe asks a node for its state and for its copies of some partitions.
type Probe struct {
	Partitions []cluster.TopicPartition `json:"partitions"`
}

// Probed is a node's answer to a Probe.
type Probed struct {
	Node       cluster.BrokerID   `json:"node"`
	Directory  string             `json:"directoryId"` // of metadata.log.dir
	Serving    bool               `json:"serving"`
	Reasons    []string           `json:"reasons"`            // why it is not ready
	Findings   []finding.Finding  `json:"findings,omitempty"` // Reasons with their fields
	Full       []string           `json:"full"`               // as in Node
	Hung       bool               `json:"hung,omitempty"`
	Unreached  []cluster.BrokerID `json:"unreached,omitempty"`  // as in Node
	Recovery   string             `json:"recovery,omitempty"`   // as in Node
	Copies     []Copy             `json:"copies"`               // in the order asked; none unless Serving
	StoreError string             `json:"storeError,omitempty"` // as in Node
	Unopened   bool               `json:"unopened,omitempty"`   // as in Node
	BadObjects int                `json:"badObjects,omitempty"` // as in Node

	BundleDeletionFails bool `json:"bundleDeletionFails,omitempty"` // as in Node
}
