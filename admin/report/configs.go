package report

import (
	"strandline/internal/cluster"
	"strandline/metadata/config"
)

// ControllerConfigsPath is the status path of ControllerConfigs. Only Kafka listeners serve it.
const ControllerConfigsPath = "/cluster/controller-configs"

// ControllerConfigs has the keys that are set on the nodes without a broker, which DescribeConfigs cannot reach.
type ControllerConfigs struct {
	Nodes      map[cluster.BrokerID][]ConfigSetting `json:"nodes"`
	Unanswered []UnansweredBroker                   `json:"unanswered,omitempty"`
}

// ConfigSetting is the value that one source gives to a key, as DescribeConfigs shows it.
type ConfigSetting struct {
	Key    string        `json:"key"`
	Value  *string       `json:"value"` // nil for a secret
	Source config.Source `json:"source"`
}
