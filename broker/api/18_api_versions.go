package api

import (
	"context"
	"maps"
	"regexp"
	"slices"

	"github.com/twmb/franz-go/pkg/kmsg"

	"strandline/broker/extension"
	"strandline/broker/wire"
	"strandline/internal/cluster"
	"strandline/metadata/image"
	"strandline/metadata/request"
)

// softwareNamePattern matches a valid client software name (KIP-511).
var softwareNamePattern = regexp.MustCompile(`^[a-zA-Z0-9](?:[a-zA-Z0-9\-.]*[a-zA-Z0-9])?$`)

// Tools such as Kafbat UI derive a Kafka release from this feature, and hide quotas and the editing of ACLs without it.
// The level is that of Kafka 4.1, because a tool does not know the levels of releases after its own. It is not stored
// and controls nothing: image.VersionFeature is the level of the metadata.
const (
	kafkaMetadataFeature = "metadata.version"
	kafkaMetadataLevel   = 27
)

// apiVersions answers with the table of APIs.
func (h *Handler) apiVersions(_ context.Context, c call, req *kmsg.ApiVersionsRequest) *kmsg.ApiVersionsResponse {
	c.isCLI = req.ClientSoftwareName == extension.CLISoftwareName
	c.forecast.Java = req.ClientSoftwareName == "apache-kafka-java"
	resp := kmsg.NewPtrApiVersionsResponse()
	if resp.ErrorCode = h.validateAPIVersionsRequest(req); resp.ErrorCode == codeNone {
		c.Client.SetLibrary(req.ClientSoftwareName, req.ClientSoftwareVersion)
		h.describeVersions(resp, req.Version)
		if !c.isCLI { // `cluster feature list` shows only features that have an effect
			addKafkaMetadataFeature(resp)
		}
	}
	return resp
}

// refuseVersion answers an ApiVersions request of an unsupported version. It writes a v0 response with
// UNSUPPORTED_VERSION and the supported version range, so that the client can retry on the same connection.
func (h *Handler) refuseVersion(api *wire.API, q *wire.Request, out *wire.Out) {
	resp := kmsg.NewPtrApiVersionsResponse()
	resp.ErrorCode = codeUnsupportedVersion
	resp.ApiKeys = []kmsg.ApiVersionsResponseApiKey{{
		ApiKey:     api.Key,
		MinVersion: api.LowestAdvertised(h.cfg.Broker.LegacyClients),
		MaxVersion: api.Max,
	}}
	h.cfg.Errors.add(q.Key, resp.ErrorCode)
	respond(out, &wire.Request{Key: q.Key, CorrelationID: q.CorrelationID}, resp)
}

func (h *Handler) validateAPIVersionsRequest(req *kmsg.ApiVersionsRequest) int16 {
	if req.Version >= 3 && (!softwareNamePattern.MatchString(req.ClientSoftwareName) ||
		!softwareNamePattern.MatchString(req.ClientSoftwareVersion)) {
		return codeInvalidRequest
	}
	if req.Version < 5 {
		return codeNone
	}
	// KIP-1242: return an error if the client expected to reach a different cluster or node.
	if (req.ClusterID == nil) != (req.NodeID == -1) {
		return codeInvalidRequest // the cluster id and the node id must be set together
	}
	otherCluster := req.ClusterID != nil && *req.ClusterID != h.cfg.Cluster.Image().ClusterID()
	otherNode := req.NodeID != -1 && req.NodeID != h.cfg.Broker.NodeID
	if otherCluster || otherNode {
		return codeRebootstrapRequired
	}
	return codeNone
}

func (h *Handler) describeVersions(resp *kmsg.ApiVersionsResponse, version int16) {
	for _, a := range Supported() {
		resp.ApiKeys = append(resp.ApiKeys, kmsg.ApiVersionsResponseApiKey{
			ApiKey:     a.Key,
			MinVersion: a.LowestAdvertised(h.cfg.Broker.LegacyClients),
			MaxVersion: a.Max,
		})
	}
	img := h.cfg.Cluster.Image()
	resp.FinalizedFeaturesEpoch = int64(img.Index())
	for _, f := range supportedFeatures(img, cluster.BrokerID(h.cfg.Broker.NodeID)) {
		if f.Min == 0 && version < 4 {
			continue // older Java clients fail if a feature's minimum version is 0
		}
		resp.SupportedFeatures = append(resp.SupportedFeatures, kmsg.ApiVersionsResponseSupportedFeature{
			Name:       f.name,
			MinVersion: int16(f.Min),
			MaxVersion: int16(f.Max),
		})
	}
	features := img.ClientVisibleFeatures()
	for _, name := range slices.Sorted(maps.Keys(features)) {
		// A feature at level 0 is left out of the response.
		if level := int16(features[name]); level > 0 {
			resp.FinalizedFeatures = append(resp.FinalizedFeatures, kmsg.ApiVersionsResponseFinalizedFeature{
				Name:            name,
				MinVersionLevel: level,
				MaxVersionLevel: level,
			})
		}
	}
}

func addKafkaMetadataFeature(resp *kmsg.ApiVersionsResponse) {
	resp.SupportedFeatures = append(resp.SupportedFeatures, kmsg.ApiVersionsResponseSupportedFeature{
		Name:       kafkaMetadataFeature,
		MinVersion: kafkaMetadataLevel,
		MaxVersion: kafkaMetadataLevel,
	})
	resp.FinalizedFeatures = append(resp.FinalizedFeatures, kmsg.ApiVersionsResponseFinalizedFeature{
		Name:            kafkaMetadataFeature,
		MinVersionLevel: kafkaMetadataLevel,
		MaxVersionLevel: kafkaMetadataLevel,
	})
}

type namedFeatureRange struct {
	name string
	request.FeatureRange
}

// supportedFeatures returns the feature ranges that the broker registered with.
func supportedFeatures(img *image.Image, id cluster.BrokerID) []namedFeatureRange {
	b, ok := img.Broker(id)
	if !ok {
		return nil
	}
	var all []namedFeatureRange
	for _, name := range slices.Sorted(maps.Keys(b.Features)) {
		if r := b.Features[name]; r.Max > 0 {
			r.Max = max(r.Max, img.Features()[name]) // the finalised level can rise after the broker has registered
			if name == image.VersionFeature {
				r.Max = image.SupportedFeatures()[name].Max // a lone broker registers only the level in use
			}
			all = append(all, namedFeatureRange{name, r})
		}
	}
	return all
}
