package api

import (
	"context"

	"github.com/twmb/franz-go/pkg/kmsg"

	"strandline/metadata/access"
)

// describeACLs lists the ACLs that match a filter, grouped by pattern.
//
// Versions: v3 adds the resource type User.
func (h *Handler) describeACLs(ctx context.Context, _ call, req *kmsg.DescribeACLsRequest) *kmsg.DescribeACLsResponse {
	resp := kmsg.NewPtrDescribeACLsResponse()
	filter, o := h.aclFilter(kmsg.DeleteACLsRequestFilter{
		ResourceType:        req.ResourceType,
		ResourceName:        req.ResourceName,
		ResourcePatternType: req.ResourcePatternType,
		Principal:           req.Principal,
		Host:                req.Host,
		Operation:           req.Operation,
		PermissionType:      req.PermissionType,
	})
	resp.ErrorCode, resp.ErrorMessage = o.code, o.text
	if o.code != codeNone {
		return resp
	}
	var last access.ACL
	for _, a := range h.latestAccessTables(ctx).Find(filter) {
		if a.Resource != last.Resource || a.Pattern != last.Pattern || a.Name != last.Name {
			resp.Resources = append(resp.Resources, kmsg.DescribeACLsResponseResource{
				ResourceType:        kmsg.ACLResourceType(a.Resource),
				ResourceName:        a.Name,
				ResourcePatternType: kmsg.ACLResourcePatternType(a.Pattern),
			})
		}
		r := &resp.Resources[len(resp.Resources)-1]
		r.ACLs = append(r.ACLs, kmsg.DescribeACLsResponseResourceACL{
			Principal:      a.Principal,
			Host:           a.Host,
			Operation:      kmsg.ACLOperation(a.Operation),
			PermissionType: kmsg.ACLPermissionType(a.Permission),
		})
		last = a
	}
	return resp
}

// noAuthorizerOutcome is the error that the ACL APIs return when no authorizer is configured.
var noAuthorizerOutcome = errorOutcome(
	codeSecurityDisabled,
	"No authorizer is configured: set authorizer.class.name=org.apache.kafka.metadata.authorizer.StandardAuthorizer on the brokers.",
)

// aclFilter checks a filter. A null string matches every value.
func (h *Handler) aclFilter(f kmsg.DeleteACLsRequestFilter) (access.Filter, outcome) {
	filter := access.Filter{ACL: access.ACL{
		Resource: access.ResourceType(f.ResourceType), Pattern: access.PatternType(f.ResourcePatternType),
		Operation: access.Operation(f.Operation), Permission: access.Permission(f.PermissionType),
	}}
	text := func(s *string) (string, bool) {
		if s == nil {
			return "", true
		}
		return *s, false
	}
	filter.Name, filter.AnyName = text(f.ResourceName)
	filter.Principal, filter.AnyPrincipal = text(f.Principal)
	filter.Host, filter.AnyHost = text(f.Host)
	switch {
	case !h.cfg.Broker.Authorizer:
		return filter, noAuthorizerOutcome
	case !filter.Known():
		return filter, invalidRequest("The filter has an unknown resource type, pattern type, operation or permission.")
	}
	return filter, outcome{}
}
