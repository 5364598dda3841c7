package api

import (
	"testing"

	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kmsg"

	"strandline/broker/security/authorizer"
	"strandline/broker/wire"
	"strandline/metadata/access"
	"strandline/metadata/config"
)

func TestEveryAPIDeclaresItsRights(t *testing.T) {
	for _, r := range apiTable {
		require.True(t, r.needs.declared(), "%s has no rule in the column needs", r.Name)
		for _, w := range r.needs.whole {
			_, named := resourceNameOf(kmsg.RequestForKey(r.Key), w.resource)
			require.True(t, named, "%s names no %s", r.Name, w.resource)
			require.NotNil(t, deniedResponse(kmsg.RequestForKey(r.Key), deniedCodes[w.resource]),
				"%s cannot be denied as a whole", r.Name)
		}
	}
}

func TestARequestThatCannotBeDecidedClosesTheConnection(t *testing.T) {
	a := authorizer.New(config.Broker{Authorizer: true, AllowIfNoACL: true},
		func() (none access.Table[access.ACL]) { return none }, nil)
	h, c := &Handler{cfg: Config{Authorizer: a}}, call{Conn: &Conn{Principal: Anonymous}}
	admit := func(needs accessRule) error {
		admitted, err := h.authorizeRequest(c, needs, new(wire.Out))
		require.Equal(t, admitted, err == nil)
		return err
	}
	require.NoError(t, admit(noRightsNeeded))
	require.ErrorIs(t, admit(perItemAccessRule("a right")), ErrDenied, "before the ACLs are loaded")
	a.MarkLoaded()
	require.NoError(t, admit(perItemAccessRule("a right")))
	require.ErrorIs(t, admit(accessRule{}), ErrDenied)
}
