package acl

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	ops "strandline/admin/acl"
	"strandline/admin/client"
	"strandline/metadata/access"
)

const (
	allowEveryoneKey = "allow.everyone.if.no.acl.found"
	// closingCheckTimeout bounds the questions behind a warning, which must not keep a grant from working.
	closingCheckTimeout = 10 * time.Second
)

// openness says whether a cluster opens the resources that have no ACL to everyone.
type openness int

const (
	notKnownToBeOpen openness = iota
	maybeOpen                 // Apache Kafka shows that the key is set, but hides its value
	open
)

func (o openness) cause() string {
	if o == maybeOpen {
		return "the cluster sets " + allowEveryoneKey + " and hides its value; if it is true,"
	}
	return "the cluster has " + allowEveryoneKey + "=true, so"
}

// closing is what new ACLs would do to a cluster that may be open. The zero value is harmless.
type closing struct {
	state          openness
	closed         []string // the patterns that get their first ACL
	firstOnCluster bool
	mayLoseAlter   bool
	caller         caller
}

// checkClosing warns of the open resources that the ACLs close, and refuses ACLs that may lock the caller out.
// If only a warning is at stake, it ignores all failures and leaves most of --timeout to the grant.
func checkClosing(ctx context.Context, conn *client.Connection, acls []access.ACL, o grantOptions) error {
	mayRefuse := !o.allowLockout && !o.dryRun && slices.ContainsFunc(acls, coversCluster)
	if !mayRefuse {
		bounded, cancel := context.WithTimeout(ctx, min(closingCheckTimeout, conn.Flags.Timeout/3))
		defer cancel()
		ctx = bounded
	}
	c, err := predictClosing(ctx, conn, acls)
	// A denial shows that the cluster resource is closed already.
	if err != nil && mayRefuse && !errors.Is(err, kerr.ClusterAuthorizationFailed) {
		return err
	}
	if c.firstOnCluster && c.mayLoseAlter && !o.allowLockout {
		refusal := lockoutError(c.state, c.caller)
		if mayRefuse {
			return refusal
		}
		conn.Flags.Notef("warning: this would be refused: %v", refusal)
	}
	if len(c.closed) > 0 {
		conn.Flags.Notef("warning: %s", c.warning())
	}
	return nil
}

func (c closing) warning() string {
	undo := "revoking these ACLs undoes it"
	if c.mayLoseAlter {
		undo = "unless you are a super user, you may lose the right to revoke these ACLs"
	}
	return fmt.Sprintf("%s a first ACL locks out every client that has no ACL of its own, even if it allows or denies "+
		"something else; this affects %s; %s", c.state.cause(), strings.Join(c.closed, ", "), undo)
}

// predictClosing returns as much as it has found out, even with an error.
func predictClosing(ctx context.Context, conn *client.Connection, acls []access.ACL) (closing, error) {
	state, configs, err := opennessOf(ctx, conn)
	if state == notKnownToBeOpen {
		return closing{}, err
	}
	existing, err := ops.Describe(ctx, conn, ops.MatchAll)
	if err != nil {
		return closing{}, err
	}
	c := closing{state: state, closed: newlyCovered(existing, acls)}
	if !slices.ContainsFunc(acls, coversCluster) {
		return c, nil
	}
	c.firstOnCluster = !slices.ContainsFunc(existing, coversCluster)
	c.caller, err = identifyCaller(ctx, conn, configs)
	c.mayLoseAlter = !c.caller.keepsAlter(slices.Concat(existing, acls))
	return c, err
}

// opennessOf also returns a broker's configs, if it has read them. It asks only what the caller may ask, so that it
// causes no denials in the audit log.
func opennessOf(ctx context.Context, conn *client.Connection) (openness, []kadm.Config, error) {
	req := kmsg.NewPtrDescribeClusterRequest()
	req.IncludeClusterAuthorizedOperations = true
	cluster, err := req.RequestWith(ctx, conn)
	if err == nil && cluster.ClusterAuthorizedOperations&(1<<kmsg.ACLOperationDescribeConfigs) == 0 {
		if cluster.ClusterAuthorizedOperations&(1<<kmsg.ACLOperationDescribe) != 0 && seesTopicWithoutACL(ctx, conn) {
			return open, nil, nil
		}
		return notKnownToBeOpen, nil, nil
	}
	admin := kadm.NewClient(conn.Client)
	meta, err := admin.BrokerMetadata(ctx)
	if err != nil || len(meta.Brokers) == 0 {
		return notKnownToBeOpen, nil, err
	}
	described, err := admin.DescribeBrokerConfigs(ctx, meta.Brokers[0].NodeID)
	for _, broker := range described {
		for _, c := range broker.Configs {
			switch {
			case c.Key != allowEveryoneKey:
			case c.Value == nil:
				return maybeOpen, broker.Configs, nil
			case strings.EqualFold(strings.TrimSpace(*c.Value), "true"):
				return open, broker.Configs, nil
			}
		}
	}
	return notKnownToBeOpen, nil, err
}

// seesTopicWithoutACL shows an open cluster to a caller that is no super user.
func seesTopicWithoutACL(ctx context.Context, conn *client.Connection) bool {
	existing, err := ops.Describe(ctx, conn, ops.MatchAll)
	if err != nil {
		return false
	}
	topics, _ := kadm.NewClient(conn.Client).ListTopics(ctx) // a failure lists nothing
	return slices.ContainsFunc(topics.Names(), func(name string) bool {
		return !anyContains(existing, access.ACL{Resource: access.Topic, Pattern: access.Literal, Name: name})
	})
}

// newlyCovered names the patterns of the new ACLs that reach a resource without any ACL so far. It leaves out those
// that the new ACLs open to everyone again.
func newlyCovered(existing, acls []access.ACL) (names []string) {
	opening := slices.DeleteFunc(slices.Clone(acls), func(a access.ACL) bool {
		return a.Principal != "User:*" || a.Host != access.Wildcard || a.Operation != access.All ||
			a.Permission != access.Allow
	})
	for _, a := range acls {
		if !anyContains(existing, a) && !anyContains(opening, a) {
			names = append(names, patternText(a))
		}
	}
	slices.Sort(names)
	return slices.Compact(names)
}

// anyContains reports whether one of the ACLs applies to every resource that a applies to.
func anyContains(acls []access.ACL, a access.ACL) bool {
	return slices.ContainsFunc(acls, func(outer access.ACL) bool {
		switch {
		case outer.Resource != a.Resource:
			return false
		case isWildcard(outer):
			return true
		case isWildcard(a):
			return false
		}
		return outer.Covers(a.Name) && (outer.Pattern == access.Prefixed || a.Pattern == access.Literal)
	})
}

func isWildcard(a access.ACL) bool { return a.Pattern == access.Literal && a.Name == access.Wildcard }

func patternText(a access.ACL) string {
	switch {
	case a.Resource == access.Cluster:
		return "the cluster"
	case isWildcard(a):
		return fmt.Sprintf("every %s without an ACL", a.Resource)
	case a.Pattern == access.Prefixed:
		return fmt.Sprintf("every %s that begins with %q and has no ACL", a.Resource, a.Name)
	}
	return fmt.Sprintf("%s %q", a.Resource, a.Name)
}
