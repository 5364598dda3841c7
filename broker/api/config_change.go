package api

import (
	"context"
	"fmt"
	"strconv"

	"github.com/twmb/franz-go/pkg/kmsg"

	"strandline/metadata/access"
	"strandline/metadata/request"
)

// KeyStores checks and applies changes to this broker's key and trust stores. Both
// methods ignore other changes.
type KeyStores interface {
	Check(request.AlterConfig) error
	Apply(request.AlterConfig) error
}

// configChange holds the requested config changes for one resource, and their validation error, if any.
type configChange struct {
	request.AlterConfig
	resource configResource
	bad      outcome
}

type configResource struct {
	kind kmsg.ConfigResourceType
	name string
}

// groupResource is the config resource type of groups.
const groupResource = kmsg.ConfigResourceType(request.GroupResource)

// configResource finds the target of a change: a topic, a consumer group, this
// broker, or all brokers.
func (h *Handler) configResource(kind kmsg.ConfigResourceType, name string) configChange {
	c := configChange{AlterConfig: request.AlterConfig{Name: name}, resource: configResource{kind, name}}
	switch kind {
	case kmsg.ConfigResourceTypeTopic:
		c.Kind = request.TopicResource
		if name == "" {
			c.bad = errorOutcome(codeInvalidRequest, "Default topic resources are not allowed.")
		}
	case groupResource:
		c.Kind = request.GroupResource
		if name == "" {
			c.bad = errorOutcome(codeInvalidRequest, "Default group resources are not allowed.")
		}
	case kmsg.ConfigResourceTypeBroker:
		c.Kind = request.BrokerResource
		if name == "" {
			break
		}
		id, err := strconv.ParseInt(name, 10, 32)
		if err != nil {
			c.bad = errorOutcome(codeInvalidRequest, "Node id must be an integer, but it is: "+name)
		} else if int32(id) != h.cfg.Broker.NodeID {
			c.bad = errorOutcome(codeInvalidRequest,
				fmt.Sprintf("Unexpected broker id, expected %d, but received %d", h.cfg.Broker.NodeID, id))
		}
	default:
		c.bad = errorOutcome(codeInvalidRequest, fmt.Sprintf("Unknown resource type %d", kind))
	}
	return c
}

// changeConfigs applies the changes that are well formed and authorized.
func (h *Handler) changeConfigs(ctx context.Context, from call, changes []configChange, validateOnly bool) []outcome {
	count := map[configResource]int{}
	for i := range changes {
		count[changes[i].resource]++
	}
	out := make([]outcome, len(changes))
	var asked []request.AlterConfig
	var at []int
	for i := range changes {
		c := &changes[i]
		if count[c.resource] > 1 {
			c.bad = errorOutcome(codeInvalidRequest, "Each resource must appear at most once.")
		}
		if c.bad.code == codeNone {
			c.bad = h.authorizeConfig(from, access.AlterConfigs, c.resource.kind, c.resource.name)
		}
		if c.bad.code == codeNone {
			c.bad = h.validateCordonedLogDirs(c.AlterConfig)
		}
		if c.bad.code == codeNone {
			h.fillInHiddenTopics(from, &c.AlterConfig)
		}
		if c.bad.code == codeNone && c.resource.kind == kmsg.ConfigResourceTypeBrokerLogger {
			out[i] = h.changeLoggers(c.AlterConfig, validateOnly)
			if !validateOnly {
				h.auditConfigs(from, c, out[i].code, nil, nil)
			}
			continue
		}
		if c.bad.code == codeNone && h.cfg.KeyStores != nil {
			if err := h.cfg.KeyStores.Check(c.AlterConfig); err != nil {
				c.bad = errorOutcome(codeInvalidRequest, err.Error())
			}
		}
		out[i] = c.bad
		if c.bad.code == codeNone {
			asked, at = append(asked, c.AlterConfig), append(at, i)
		}
	}
	if len(asked) == 0 {
		return out
	}
	ctx, cancel := h.withTimeout(ctx, 0)
	defer cancel()
	before := h.imageBeforeLifting(ctx, asked)
	alter := request.AlterConfigs{
		Resources:         asked,
		ValidateOnly:      validateOnly,
		GuardCoordinators: !from.guardsInternalTopics(),
	}
	done, _ := h.submitItemsWithRequestError(ctx, alter, len(asked))
	for i, err := range done.Errs {
		o := outcomeOf(err)
		if o.code == codeUnknownTopicOrPartition {
			o = errorOutcome(o.code, "The topic '"+asked[i].Name+"' does not exist.")
		}
		if !validateOnly {
			var stored *request.StoredConfigs
			if err == nil && i < len(done.Configs) {
				stored = &done.Configs[i]
			}
			h.auditConfigs(from, &changes[at[i]], o.code, stored, before)
			o = h.finishConfigChange(ctx, asked[i], o)
		}
		out[at[i]] = o
	}
	if !validateOnly {
		h.awaitProtection(ctx, changes, out)
	}
	return out
}

// finishConfigChange does this broker's part of a change that the controller has answered with o, and returns the final
// outcome.
func (h *Handler) finishConfigChange(ctx context.Context, a request.AlterConfig, o outcome) outcome {
	if o.code != codeNone {
		return o
	}
	if h.cfg.KeyStores != nil {
		if err := h.cfg.KeyStores.Apply(a); err != nil {
			return errorOutcome(codeInvalidRequest, "The change is stored but not in effect; repeat it: "+err.Error())
		}
	}
	h.reportCordonedLogDirs(ctx, a)
	return o
}
