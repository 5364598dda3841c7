package api

import (
	"context"
	"maps"
	"slices"

	"github.com/twmb/franz-go/pkg/kmsg"

	"strandline/metadata/access"
)

// describeCredentials lists the mechanisms and iterations of some users, or of all if the
// request names none. The response is sorted by user.
func (h *Handler) describeCredentials(
	ctx context.Context, _ call, req *kmsg.DescribeUserSCRAMCredentialsRequest,
) *kmsg.DescribeUserSCRAMCredentialsResponse {
	tables := h.latestAccessTables(ctx)
	asked := map[string]int{}
	for _, u := range req.Users {
		asked[u.Name]++
	}
	if len(asked) == 0 {
		for c := range tables.Credentials.All() {
			asked[c.User] = 1
		}
	}
	resp := kmsg.NewPtrDescribeUserSCRAMCredentialsResponse()
	for _, user := range slices.Sorted(maps.Keys(asked)) {
		r := kmsg.DescribeUserSCRAMCredentialsResponseResult{User: user}
		for _, m := range access.Mechanisms() {
			if c, ok := tables.Credential(user, m); ok && asked[user] == 1 {
				r.CredentialInfos = append(r.CredentialInfos,
					kmsg.DescribeUserSCRAMCredentialsResponseResultCredentialInfo{Mechanism: int8(m), Iterations: c.Iterations})
			}
		}
		switch {
		case asked[user] > 1:
			r.ErrorCode, r.ErrorMessage = codeDuplicateResource, new("The request names this user twice.")
		case r.CredentialInfos == nil:
			r.ErrorCode, r.ErrorMessage = codeResourceNotFound, new("The user has no SCRAM credential.")
		}
		resp.Results = append(resp.Results, r)
	}
	return resp
}
