package api

import (
	"context"
	"fmt"
	"slices"
	"strconv"

	"github.com/twmb/franz-go/pkg/kmsg"

	"strandline/internal/cluster"
	"strandline/metadata/access"
	"strandline/metadata/config"
	"strandline/metadata/image"
)

// describeConfigs lists the keys of topics, consumer groups, brokers and loggers with
// their values and where these come from.
//
// Versions: v1 adds synonyms, and v3 adds config types and documentation.
func (h *Handler) describeConfigs(
	_ context.Context, c call, req *kmsg.DescribeConfigsRequest,
) *kmsg.DescribeConfigsResponse {
	img := h.cfg.Cluster.Image()
	resp := kmsg.NewPtrDescribeConfigsResponse()
	for i := range req.Resources {
		asked := &req.Resources[i]
		r := kmsg.NewDescribeConfigsResponseResource()
		r.ResourceType, r.ResourceName = asked.ResourceType, asked.ResourceName
		values, bad := h.configValues(c, img, asked)
		r.ErrorCode, r.ErrorMessage = bad.code, new("")
		if bad.text != nil {
			r.ErrorMessage = bad.text
		}
		for _, v := range values {
			if len(asked.ConfigNames) > 0 && !slices.Contains(asked.ConfigNames, v.Name) {
				continue
			}
			if v.Key.Internal && v.Source == config.SourceDefault {
				continue
			}
			r.Configs = append(r.Configs, describeConfigValue(v, req))
		}
		resp.Resources = append(resp.Resources, r)
	}
	return resp
}

func (h *Handler) configValues(
	c call, img *image.Image, asked *kmsg.DescribeConfigsRequestResource,
) ([]config.Value, outcome) {
	if bad := h.authorizeConfig(c, access.DescribeConfigs, asked.ResourceType, asked.ResourceName); bad.code != codeNone {
		return nil, bad
	}
	switch asked.ResourceType {
	case kmsg.ConfigResourceTypeTopic:
		if bad := cluster.TopicNameProblem(asked.ResourceName); bad != "" {
			return nil, errorOutcome(codeInvalidTopic, bad)
		}
		t, ok := img.Topic(asked.ResourceName)
		if !ok {
			return nil, outcome{code: codeUnknownTopicOrPartition}
		}
		layers := h.configLayers(img, t)
		layers.MinISRByDefault = t.LowestMinISR()
		return h.describeTopicConfigs(img, layers), outcome{}
	case kmsg.ConfigResourceTypeBroker:
		layers := h.configLayers(img, nil)
		if asked.ResourceName == "" {
			return config.DescribeCluster(layers.Cluster), outcome{}
		}
		id, err := strconv.ParseInt(asked.ResourceName, 10, 32)
		if err != nil {
			return nil, errorOutcome(codeInvalidRequest, "Broker id must be an integer, but it is: "+asked.ResourceName)
		}
		if int32(id) != h.cfg.Broker.NodeID {
			return nil, errorOutcome(codeInvalidRequest,
				fmt.Sprintf("Unexpected broker id, expected %d or empty string, but received %d", h.cfg.Broker.NodeID, id))
		}
		return config.DescribeBroker(layers), outcome{}
	case kmsg.ConfigResourceTypeBrokerLogger:
		return h.describeLoggers(asked.ResourceName)
	case groupResource:
		if asked.ResourceName == "" {
			return nil, errorOutcome(codeInvalidRequest, "Group name must not be empty")
		}
		return config.DescribeGroup(img.GroupConfig(asked.ResourceName), h.configLayers(img, nil)), outcome{}
	}
	return nil, errorOutcome(codeInvalidRequest, textInvalidRequest)
}

// describeTopicConfigs lists a topic's values, with those of other brokers that keep more. It shows no limit as lifted
// while policies differ, because tools copy these values to other topics.
func (h *Handler) describeTopicConfigs(img *image.Image, topic config.Layers) []config.Value {
	raised := img.Limits().RaisedFor(cluster.BrokerID(h.cfg.Broker.NodeID), topic)
	return config.DescribeTopic(topic.With(raised.WithoutPolicy()))
}

func describeConfigValue(v config.Value, req *kmsg.DescribeConfigsRequest) kmsg.DescribeConfigsResponseResourceConfig {
	c := kmsg.NewDescribeConfigsResponseResourceConfig()
	c.Name, c.Value = v.Name, nullableValue(v.Value, v.Null)
	c.ReadOnly = v.ReadOnly || config.IsMirrorStateKey(v.Name)
	c.IsSensitive = v.Sensitive
	c.Source = kmsg.ConfigSource(v.Source)
	c.ConfigType = kmsg.ConfigType(v.Key.Type)
	if req.IncludeDocumentation && v.Key.Doc != "" {
		c.Documentation = &v.Key.Doc
	}
	if req.IncludeSynonyms {
		for _, s := range v.Synonyms {
			y := kmsg.NewDescribeConfigsResponseResourceConfigConfigSynonym()
			y.Name = s.Name
			y.Value = nullableValue(s.Value, s.Null)
			y.Source = kmsg.ConfigSource(s.Source)
			c.ConfigSynonyms = append(c.ConfigSynonyms, y)
		}
	}
	return c
}
