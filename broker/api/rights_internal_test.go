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
	for _, r := range table {
		require.True(t, r.needs.declared(), "%s has no rule in the column needs", r.Name)
		for _, w := range r.needs.whole {
			_, named := nameIn(kmsg.RequestForKey(r.Key), w.resource)
			require.True(t, named, "%s names no %s", r.Name, w.resource)
			require.NotNil(t, denial(kmsg.RequestForKey(r.Key), deniedCodes[w.resource]), "%s cannot be denied as a whole", r.Name)
		}
	}
}

func TestARequestThatCannotBeDecidedClosesTheConnection(t *testing.T) {
	a := authorizer.New(config.Broker{Authorizer: true, AllowIfNoACL: true}, func() (none access.Table[access.ACL]) { return none }, nil)
	h, c := &Handler{cfg: Config{Authorizer: a}}, call{Conn: &Conn{Principal: Anonymous}}
	admit := func(needs rule) error {
		admitted, err := h.admit(c, needs, new(wire.Out))
		require.Equal(t, admitted, err == nil)
		return err
	}
	require.NoError(t, admit(nothing))
	require.ErrorIs(t, admit(perItem("a right")), ErrDenied, "before the ACLs are loaded")
	a.Loaded()
	require.NoError(t, admit(perItem("a right")))
	require.ErrorIs(t, admit(rule{}), ErrDenied)
}
