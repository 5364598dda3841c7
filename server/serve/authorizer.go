package serve

import (
	"context"

	"strandline/broker/security/authorizer"
	"strandline/metadata/access"
)

func (n *Node) newAuthorizer() *authorizer.Authorizer {
	if n.cfg.Broker.AuthorizerReportOnly {
		n.cfg.Logger.Warn("authorizer.report.only is set, so every client may do everything; `strandline acl suggest` lists the missing ACLs")
	}
	return authorizer.New(n.cfg.Broker, func() access.Table[access.ACL] { return n.meta.Image().Access().ACLs }, n.audit)
}

// markACLsLoaded runs after registration. The controller lets a broker run only once its
// image holds that registration, and so every earlier ACL.
func (n *Node) markACLsLoaded(context.Context) error {
	n.authorizer.MarkLoaded()
	return nil
}
