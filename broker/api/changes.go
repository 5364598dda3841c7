package api

import (
	"fmt"
	"net/url"
	"reflect"
	"slices"
	"strings"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"strandline/broker/extension"
	"strandline/internal/cluster"
	"strandline/metadata/access"
)

// auditChange writes an audit log entry for each item of a request that changed, or may have changed, the cluster.
func (h *Handler) auditChange(c call, req kmsg.Request, resp kmsg.Response) {
	if !h.shouldAudit(c) {
		return
	}
	log := func(code int16, format string, args ...any) {
		dry := reflect.ValueOf(req).Elem().FieldByName("ValidateOnly")
		result, changed := auditResult(code)
		if changed && (!dry.IsValid() || !dry.Bool()) {
			rights := h.rights(c)
			h.cfg.Audit.Change(rights.Caller, rights.API, fmt.Sprintf(format, args...), result)
		}
	}
	// Each audit function lists the fields that it logs, so that no secret can slip in.
	auditTopicChanges(req, resp, log)
	auditClusterChanges(req, resp, log)
	auditPartitionChanges(req, resp, log)
	auditShareOffsetChanges(req, resp, log)
	auditAccessChanges(req, resp, log)
}

// auditResult returns Kafka's name for an item's error code, and whether the item may have changed something.
func auditResult(code int16) (result string, mayHaveChanged bool) {
	switch code {
	case codeNone:
		return "NONE", true
	case codeRequestTimedOut, codeUnknownServerError:
		return kerr.TypedErrorForCode(code).Message, true
	}
	return "", false
}

// creationAuditor returns the function that logs that a Metadata request started to create a topic.
func (h *Handler) creationAuditor(c call, topic string) func() {
	rights, audits := h.rights(c), h.shouldAudit(c)
	return func() {
		if audits {
			h.cfg.Audit.Change(rights.Caller, rights.API, "topic "+topic, "STARTED")
		}
	}
}

// shouldAudit is false for anonymous clients of a broker without an authorizer.
func (h *Handler) shouldAudit(c call) bool {
	return h.cfg.Audit != nil && (h.cfg.Authorizer != nil || c.Principal != Anonymous)
}

// auditFunc writes one changed item and its error code to the audit log.
type auditFunc func(code int16, format string, args ...any)

func auditTopicChanges(req kmsg.Request, resp kmsg.Response, log auditFunc) {
	switch resp := resp.(type) {
	case *kmsg.CreateTopicsResponse:
		for _, t := range resp.Topics {
			log(t.ErrorCode, "topic %s", t.Topic)
		}
	case *kmsg.DeleteTopicsResponse:
		for _, t := range resp.Topics {
			log(t.ErrorCode, "topic %s with id %s", stringOrEmpty(t.Topic), cluster.TopicID(t.TopicID))
		}
	case *kmsg.CreatePartitionsResponse:
		for _, t := range resp.Topics {
			log(t.ErrorCode, "topic %s", t.Topic)
		}
	case *kmsg.DeleteGroupsResponse:
		for _, g := range resp.Groups {
			log(g.ErrorCode, "group %s", g.Group)
		}
	case *kmsg.AlterConfigsResponse:
		for i, r := range req.(*kmsg.AlterConfigsRequest).Resources {
			keys := mapSlice(r.Configs, func(k kmsg.AlterConfigsRequestResourceConfig) string { return k.Name })
			log(resp.Resources[i].ErrorCode, "%s %q, keys %s", r.ResourceType, r.ResourceName, keys)
		}
	case *kmsg.IncrementalAlterConfigsResponse:
		for i, r := range req.(*kmsg.IncrementalAlterConfigsRequest).Resources {
			keys := mapSlice(r.Configs, func(k kmsg.IncrementalAlterConfigsRequestResourceConfig) string { return k.Name })
			log(resp.Resources[i].ErrorCode, "%s %q, keys %s", r.ResourceType, r.ResourceName, keys)
		}
	}
}

func auditClusterChanges(req kmsg.Request, resp kmsg.Response, log auditFunc) {
	switch resp := resp.(type) {
	case *kmsg.UpdateFeaturesResponse:
		for _, u := range req.(*kmsg.UpdateFeaturesRequest).FeatureUpdates {
			log(resp.ErrorCode, "feature %s to level %d", u.Feature, u.MaxVersionLevel)
		}
	case *kmsg.ElectLeadersResponse:
		if req := req.(*kmsg.ElectLeadersRequest); req.ElectionType == extension.AdminActionElectionType {
			path, query, _ := strings.Cut(string(extension.TagOf(&req.UnknownTags)), "?")
			values, _ := url.ParseQuery(query)
			for _, key := range []string{"broker", "name", "topic", "execute"} {
				if values.Has(key) {
					path += fmt.Sprintf(", %s %q", key, strings.Join(values[key], ","))
				}
			}
			log(resp.ErrorCode, "action %s", path)
		}
	case *kmsg.UnregisterBrokerResponse:
		log(resp.ErrorCode, "broker %d", req.(*kmsg.UnregisterBrokerRequest).BrokerID)
	case *kmsg.UnregisterControllerResponse:
		log(resp.ErrorCode, "controller %d", req.(*kmsg.UnregisterControllerRequest).ControllerID)
	case *kmsg.AddRaftVoterResponse:
		log(resp.ErrorCode, "voter %d", req.(*kmsg.AddRaftVoterRequest).VoterID)
	case *kmsg.RemoveRaftVoterResponse:
		log(resp.ErrorCode, "voter %d", req.(*kmsg.RemoveRaftVoterRequest).VoterID)
	case *kmsg.WriteTxnMarkersResponse:
		for _, m := range resp.Markers {
			for _, t := range m.Topics {
				for _, p := range t.Partitions {
					log(p.ErrorCode, "partition %s-%d, producer %d", t.Topic, p.Partition, m.ProducerID)
				}
			}
		}
	}
}

func auditShareOffsetChanges(req kmsg.Request, resp kmsg.Response, log auditFunc) {
	switch resp := resp.(type) {
	case *kmsg.AlterShareGroupOffsetsResponse:
		req := req.(*kmsg.AlterShareGroupOffsetsRequest)
		for i, t := range resp.Topics {
			for j, p := range t.Partitions {
				log(p.ErrorCode, "partition %s-%d, group %s, to offset %d",
					t.Topic, p.Partition, req.GroupID, req.Topics[i].Partitions[j].StartOffset)
			}
		}
	case *kmsg.DeleteShareGroupOffsetsResponse:
		for _, t := range resp.Topics {
			log(t.ErrorCode, "topic %s, group %s", t.Topic, req.(*kmsg.DeleteShareGroupOffsetsRequest).GroupID)
		}
	}
}

func auditPartitionChanges(req kmsg.Request, resp kmsg.Response, log auditFunc) {
	switch resp := resp.(type) {
	case *kmsg.DeleteRecordsResponse:
		for _, t := range resp.Topics {
			for _, p := range t.Partitions {
				log(p.ErrorCode, "partition %s-%d below offset %d", t.Topic, p.Partition, p.LowWatermark)
			}
		}
	case *kmsg.OffsetDeleteResponse:
		for _, t := range resp.Topics {
			for _, p := range t.Partitions {
				log(p.ErrorCode, "partition %s-%d, group %s", t.Topic, p.Partition, req.(*kmsg.OffsetDeleteRequest).Group)
			}
		}
	case *kmsg.ElectLeadersResponse:
		for _, t := range resp.Topics {
			for _, p := range t.Partitions {
				log(p.ErrorCode, "partition %s-%d, election type %d",
					t.Topic, p.Partition, req.(*kmsg.ElectLeadersRequest).ElectionType)
			}
		}
	case *kmsg.AlterPartitionAssignmentsResponse:
		for _, t := range resp.Topics {
			for _, p := range t.Partitions {
				log(p.ErrorCode, "partition %s-%d", t.Topic, p.Partition)
			}
		}
	case *kmsg.AlterReplicaLogDirsResponse:
		for _, t := range resp.Topics {
			for _, p := range t.Partitions {
				log(p.ErrorCode, "partition %s-%d", t.Topic, p.Partition)
			}
		}
	}
}

func auditAccessChanges(req kmsg.Request, resp kmsg.Response, log auditFunc) {
	switch resp := resp.(type) {
	case *kmsg.CreateACLsResponse:
		for i, a := range req.(*kmsg.CreateACLsRequest).Creations {
			log(resp.Results[i].ErrorCode, "%s", access.ACL{
				Resource:   access.ResourceType(a.ResourceType),
				Pattern:    access.PatternType(a.ResourcePatternType),
				Name:       a.ResourceName,
				Principal:  a.Principal,
				Host:       a.Host,
				Operation:  access.Operation(a.Operation),
				Permission: access.Permission(a.PermissionType),
			})
		}
	case *kmsg.DeleteACLsResponse:
		for i, r := range resp.Results {
			if r.ErrorCode != codeNone {
				log(r.ErrorCode, "the ACLs of filter %d", i+1)
			}
			for _, a := range r.MatchingACLs {
				log(a.ErrorCode, "%s", access.ACL{
					Resource:   access.ResourceType(a.ResourceType),
					Pattern:    access.PatternType(a.ResourcePatternType),
					Name:       a.ResourceName,
					Principal:  a.Principal,
					Host:       a.Host,
					Operation:  access.Operation(a.Operation),
					Permission: access.Permission(a.PermissionType),
				})
			}
		}
	case *kmsg.AlterClientQuotasResponse:
		for _, e := range resp.Entries {
			log(e.ErrorCode, "quotas of %s", mapSlice(e.Entity, func(part kmsg.AlterClientQuotasResponseEntryEntity) string {
				return part.Type + "=" + stringOrEmpty(part.Name)
			}))
		}
	case *kmsg.AlterUserSCRAMCredentialsResponse:
		deleted := mapSlice(req.(*kmsg.AlterUserSCRAMCredentialsRequest).Deletions,
			func(d kmsg.AlterUserSCRAMCredentialsRequestDeletion) string { return d.Name })
		slices.Sort(deleted)
		for _, r := range resp.Results {
			_, deletion := slices.BinarySearch(deleted, r.User)
			log(r.ErrorCode, "%s a credential of user %s", map[bool]string{false: "set", true: "delete"}[deletion], r.User)
		}
	}
}
