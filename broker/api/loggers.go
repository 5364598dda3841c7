package api

import (
	"fmt"
	"log/slog"
	"strconv"

	"github.com/twmb/franz-go/pkg/kmsg"

	"strandline/broker/loglevel"
	"strandline/metadata/config"
	"strandline/metadata/request"
)

// rootLogger is the name of Kafka's root logger, which is the only logger that a node has.
const rootLogger = "root"

// checkLoggerNode refuses a broker logger resource that names another node.
func (h *Handler) checkLoggerNode(name string) outcome {
	id, err := strconv.ParseInt(name, 10, 32)
	switch {
	case err != nil:
		return errorOutcome(codeInvalidRequest, "Node id must be an integer, but it is: "+name)
	case int32(id) != h.cfg.Broker.NodeID:
		return errorOutcome(codeInvalidRequest,
			fmt.Sprintf("Unexpected node id, expected %d, but received %d", h.cfg.Broker.NodeID, id))
	}
	return outcome{}
}

func (h *Handler) describeLoggers(name string) ([]config.Value, outcome) {
	if bad := h.checkLoggerNode(name); bad.code != codeNone {
		return nil, bad
	}
	return []config.Value{{
		Name:   rootLogger,
		Value:  loglevel.Name(h.cfg.LogLevel.Level()),
		Source: config.Source(kmsg.ConfigSourceDynamicBrokerLoggerConfig),
	}}, outcome{}
}

// changeLoggers changes this node's log level. As in Kafka, the controller has no part in it.
func (h *Handler) changeLoggers(c request.AlterConfig, validateOnly bool) outcome {
	if bad := h.checkLoggerNode(c.Name); bad.code != codeNone {
		return bad
	}
	var level slog.Level
	for _, op := range c.Ops {
		var err error
		switch level, err = loglevel.Parse(op.Value); {
		case op.Op != request.ConfigSet && op.Op != request.ConfigDelete:
			return errorOutcome(codeInvalidRequest, "A log level can only be set.")
		case op.Key != rootLogger:
			return errorOutcome(codeInvalidConfig, "Logger "+op.Key+" does not exist! The only logger is "+rootLogger+".")
		case op.Op == request.ConfigDelete:
			return errorOutcome(codeInvalidRequest, "The log level of the root logger cannot be removed; set another.")
		case err != nil:
			return errorOutcome(codeInvalidConfig, err.Error())
		}
	}
	if len(c.Ops) > 0 && !validateOnly {
		loglevel.Change(h.cfg.Logger, h.cfg.LogLevel, level)
	}
	return outcome{}
}
