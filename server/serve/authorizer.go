package serve

import (
	"context"

	"strandline/broker/security/authorizer"
	"strandline/metadata/access"
)

func (n *Node) newAuthorizer() *authorizer.Authorizer {
	if n.cfg.Broker.AuthorizerReportOnly {
		n.cfg.Logger.Warn(
			"authorizer.report.only is set, so every client may do everything; `strandline acl suggest` lists the missing ACLs",
		)
	}
	return authorizer.New(n.cfg.Broker, func() access.Table[access.ACL] { return n.meta.Image().Access().ACLs }, n.audit)
}

// markACLsLoaded tells the authorizer that all ACLs are known. It runs after registration: the controller unfences a
// broker only once the broker's metadata includes its registration, and so every earlier ACL.
func (n *Node) markACLsLoaded(context.Context) error {
	n.authorizer.MarkLoaded()
	return nil
}
