package report

import "strandline/internal/cluster"

// LogLevelPath is the action that shows the log level of every node, or of ?node=ID. With
// ?level=NAME it sets the level first. Its outcome is a list of LogLevel.
const LogLevelPath = "/cluster/log-level"

// LogLevel is the level of one node, or the reason why the node did not answer.
type LogLevel struct {
	Node  cluster.BrokerID `json:"node"`
	Level string           `json:"level,omitempty"`
	Error string           `json:"error,omitempty"`
}
