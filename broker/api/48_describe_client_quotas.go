package api

import (
	"context"
	"net/netip"
	"slices"

	"github.com/twmb/franz-go/pkg/kmsg"

	"strandline/metadata/access"
)

// quotaEntityTypes are the protocol's names for the components of a quota entity, in the order that
// quotaEntityComponents returns them.
var quotaEntityTypes = []string{"user", "client-id", "ip"}

func quotaEntityComponents(e *access.Entity) [3]*access.Name {
	return [3]*access.Name{&e.User, &e.ClientID, &e.IP}
}

// quotaEntityName converts a quota entity's name from the wire, where null means the default.
// It normalises IP addresses.
func quotaEntityName(entityType string, name *string) access.Name {
	if name == nil {
		return access.DefaultName
	}
	if address, err := netip.ParseAddr(*name); err == nil && entityType == "ip" {
		return access.NameOf(address.Unmap().WithZone("").String())
	}
	return access.NameOf(*name)
}

// mixesIPWithClient reports whether a quota entity combines an IP address with a user or a client id.
func mixesIPWithClient(e access.Entity) bool {
	return e.IP.Kind != access.Absent && e != access.Entity{IP: e.IP}
}

// describeClientQuotas lists the quotas of the entities that match a filter.
func (h *Handler) describeClientQuotas(
	ctx context.Context, _ call, req *kmsg.DescribeClientQuotasRequest,
) *kmsg.DescribeClientQuotasResponse {
	resp := kmsg.NewPtrDescribeClientQuotasResponse()
	filter, o := quotaFilterOf(req)
	resp.ErrorCode, resp.ErrorMessage = o.code, o.text
	if o.code != codeNone {
		return resp
	}
	resp.Entries = []kmsg.DescribeClientQuotasResponseEntry{} // the list is null only with an error
	var last access.Entity
	for q := range h.latestAccessTables(ctx).Quotas.All() {
		if !filter.matches(q.Entity) {
			continue
		}
		if len(resp.Entries) == 0 || q.Entity != last {
			resp.Entries, last = append(resp.Entries,
				kmsg.DescribeClientQuotasResponseEntry{Entity: describeEntity(q.Entity)}), q.Entity
		}
		e := &resp.Entries[len(resp.Entries)-1]
		e.Values = append(e.Values, kmsg.DescribeClientQuotasResponseEntryValue{Key: q.Key, Value: q.Value})
	}
	return resp
}

func describeEntity(e access.Entity) (parts []kmsg.DescribeClientQuotasResponseEntryEntity) {
	for i, n := range quotaEntityComponents(&e) {
		switch n.Kind {
		case access.Default:
			parts = append(parts, kmsg.DescribeClientQuotasResponseEntryEntity{Type: quotaEntityTypes[i]})
		case access.Named:
			parts = append(parts, kmsg.DescribeClientQuotasResponseEntryEntity{Type: quotaEntityTypes[i], Name: &n.Name})
		case access.Absent:
		}
	}
	return parts
}

// quotaFilter selects quota entities for DescribeClientQuotas.
type quotaFilter struct {
	want    access.Entity
	anyName [3]bool // for user, client id and IP: the entity must have that component, under any name or the default
	strict  bool    // the entity must have no components beyond those of want
}

func quotaFilterOf(req *kmsg.DescribeClientQuotasRequest) (quotaFilter, outcome) {
	f := quotaFilter{strict: req.Strict}
	parts := quotaEntityComponents(&f.want)
	for _, c := range req.Components {
		i := slices.Index(quotaEntityTypes, c.EntityType)
		switch {
		case c.EntityType == "":
			return f, invalidRequest("The entity type is empty.")
		case i < 0:
			return f, errorOutcome(codeUnsupportedVersion, "The entity types are user, client-id and ip.")
		case parts[i].Kind != access.Absent:
			return f, invalidRequest("The filter names the entity type %s twice.", c.EntityType)
		case c.MatchType < kmsg.QuotasMatchTypeExact || c.MatchType > kmsg.QuotasMatchTypeAny:
			return f, invalidRequest("The match type %d is unknown.", c.MatchType)
		case (c.MatchType == kmsg.QuotasMatchTypeExact) != (c.Match != nil):
			return f, invalidRequest("An exact match needs a name, and the other match types take none.")
		}
		*parts[i], f.anyName[i] = quotaEntityName(c.EntityType, c.Match), c.MatchType == kmsg.QuotasMatchTypeAny
	}
	if mixesIPWithClient(f.want) {
		return f, invalidRequest("A filter cannot combine ip with user or client-id.")
	}
	return f, outcome{}
}

func (f quotaFilter) matches(e access.Entity) bool {
	have := quotaEntityComponents(&e)
	for i, want := range quotaEntityComponents(&f.want) {
		open := (want.Kind == access.Absent && !f.strict) || (f.anyName[i] && have[i].Kind != access.Absent)
		if !open && *want != *have[i] {
			return false
		}
	}
	return true
}
