package configs

import (
	"testing"

	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"strandline/metadata/config"
)

var authorizerRows = map[string]func(t *testing.T){
	"authorizer.class.name":          listsACLs(kerr.ClusterAuthorizationFailed),
	"super.users":                    listsACLs(nil, "super.users=User:a; User:ANONYMOUS"),
	"allow.everyone.if.no.acl.found": listsACLs(nil, "allow.everyone.if.no.acl.found=true"),
	"authorizer.report.only":         listsACLs(nil, "authorizer.report.only=true"),
}

// listsACLs checks the answer to an anonymous DescribeAcls under an authorizer.
func listsACLs(want error, settings ...string) func(*testing.T) {
	return func(t *testing.T) {
		n := with(t, append(settings, "authorizer.class.name="+config.StandardAuthorizer)...)
		resp := ask[*kmsg.DescribeACLsResponse](n, &kmsg.DescribeACLsRequest{
			Version:             1,
			ResourceType:        1,
			ResourcePatternType: 1,
			Operation:           1,
			PermissionType:      1,
		})
		require.Equal(t, want, kerr.ErrorForCode(resp.ErrorCode))
	}
}
