package seams

import (
	"errors"
	"fmt"
	"slices"
	"strings"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"
	"github.com/twmb/franz-go/pkg/sasl/scram"

	"strandline/metadata/access"
	"strandline/tiering/recovery"
)

var (
	users     = []string{"alice", "bob", "carol"}
	passwords = []string{"first password", "second password"}
)

func enableLogins(w *world, file map[string]string) {
	file["listeners"], file["sasl.enabled.mechanisms"] = "$WAS,SASL_PLAINTEXT://$HOST:9094", "SCRAM-SHA-256"
	file["listener.name.sasl_plaintext.scram-sha-256.sasl.jaas.config"] = "org.apache.kafka.common.security.scram.ScramLoginModule required;"
	file["node.principals"] = "User:ANONYMOUS" // the nodes use the plaintext listener, also without an authorizer
	file["remote.backup.credentials.enable"] = pick(w, "true", "true", "false")
}

func changeUser(w *world) {
	user, password := pick(w, users...), pick(w, passwords...)
	w.setOrRemove("the user "+user, func(c *cluster, remove bool) {
		if remove {
			c.deleteUser(user)
			return
		}
		set := []kadm.UpsertSCRAM{{User: user, Mechanism: kadm.ScramSha256, Iterations: 4096, Password: password}}
		get(c, func() (kadm.AlteredUserSCRAMs, error) { return c.AlterUserSCRAMs(ctx, nil, set) })
	})
}

func (c *cluster) deleteUser(user string) {
	get(c, func() (kadm.AlteredUserSCRAMs, error) {
		return c.AlterUserSCRAMs(ctx, []kadm.DeleteSCRAM{{User: user, Mechanism: kadm.ScramSha256}}, nil)
	})
}

func (c *cluster) users() kadm.DescribedUserSCRAMs {
	return get(c, func() (kadm.DescribedUserSCRAMs, error) { return c.DescribeUserSCRAMs(ctx) })
}

// portrayUsers logs in, since no API describes a password.
func portrayUsers(_ *world, c *cluster, p portrait) error {
	for user, described := range c.users() {
		p[fact{"", "user " + user}] = fmt.Sprint(described.CredInfos)
		for _, password := range passwords {
			login := scram.Auth{User: user, Pass: password}.AsSha256Mechanism()
			client := c.connect(strings.Replace(c.sim.Address(1), ":9092", ":9094", 1), kgo.SASL(login))
			_, err := kmsg.NewPtrApiVersionsRequest().RequestWith(ctx, client.SeedBrokers()[0])
			client.Close()
			if err == nil {
				p[fact{"", "password of " + user}] = password
				break
			} else if !errors.Is(err, kerr.SaslAuthenticationFailed) {
				return err
			}
		}
	}
	return nil
}

// concedeUsers deletes the users that a whole recovery leaves out. The plan for a single
// topic must name each user that the new cluster lacks.
func concedeUsers(w *world, plan *recovery.Plan, _ portrait) {
	has := w.subject.users()
	for user := range w.twin.users() {
		_, kept := has[user]
		switch named := slices.Contains(plan.LeftOut.Users, user); {
		case !kept && !named && w.partial:
			w.t.Errorf("the plan for a single topic does not name the user %s, which is left out", user)
		case !kept && named && !w.partial:
			w.twin.deleteUser(user)
		}
	}
}

func enableAuthorizer(_ *world, file map[string]string) {
	file["authorizer.class.name"], file["super.users"] = "org.apache.kafka.metadata.authorizer.StandardAuthorizer",
		"User:ANONYMOUS"
}

// changeACL draws from so few ACLs that it often revokes an old one.
func changeACL(w *world) {
	acl := pick(
		w,
		kadm.NewACLs().Topics("orders").ResourcePatternType(kadm.ACLPatternLiteral).Deny("User:bob").DenyHosts("*"),
		kadm.NewACLs().Topics("e", "pr").ResourcePatternType(kadm.ACLPatternPrefixed).Allow("User:alice").AllowHosts("*"),
		kadm.NewACLs().Topics("*").ResourcePatternType(kadm.ACLPatternLiteral).Allow("User:carol").AllowHosts("192.0.2.1"),
		kadm.NewACLs().
			Groups("audit").
			ResourcePatternType(kadm.ACLPatternLiteral).
			Allow("Group:/eng/audit").
			AllowHosts("*"),
	).Operations(kadm.OpRead)
	w.setOrRemove(fmt.Sprintf("the ACL %v", *acl), func(c *cluster, remove bool) {
		if remove {
			get(c, func() (kadm.DeleteACLsResults, error) { return c.DeleteACLs(ctx, acl) })
		} else {
			get(c, func() (kadm.CreateACLsResults, error) { return c.CreateACLs(ctx, acl) })
		}
	})
}

// revokeByFilter grants each cluster an ACL while it is whole. Between two recoveries it
// revokes that ACL, with a filter that then matches nothing in the subject.
func revokeByFilter(w *world) {
	principal := "User:dave" + strings.Repeat("e", pick(w, 0, 5000))
	acl := kadm.NewACLs().Topics("orders").ResourcePatternType(kadm.ACLPatternLiteral).Allow(principal).AllowHosts("*").
		Operations(kadm.OpWrite)
	if !w.partial {
		w.note("grant an ACL to a principal of %d bytes", len(principal))
		w.both(func(c *cluster) {
			get(c, func() (kadm.CreateACLsResults, error) { return c.CreateACLs(ctx, acl) })
		})
		return
	}
	filter := pick(w,
		acl,
		kadm.NewACLs().AnyResource().ResourcePatternType(kadm.ACLPatternAny).Allow(principal).AllowHosts().
			Operations(kadm.OpAny),
		kadm.NewACLs().Topics("orders").ResourcePatternType(kadm.ACLPatternMatch).Allow().AllowHosts().
			Operations(kadm.OpWrite),
	)
	w.note("revoke the ACLs %.200v", *filter)
	w.both(func(c *cluster) {
		get(c, func() (kadm.DeleteACLsResults, error) { return c.DeleteACLs(ctx, filter) })
	})
}

// acls returns the ACLs of the resources that a filter has.
func (c *cluster) acls(filter *kadm.ACLBuilder) (all kadm.DescribedACLs) {
	filter.Allow().AllowHosts().Deny().DenyHosts().Operations(kadm.OpAny)
	for _, result := range get(c, func() (kadm.DescribeACLsResults, error) { return c.DescribeACLs(ctx, filter) }) {
		all = append(all, result.Described...)
	}
	return all
}

func portrayACLs(_ *world, c *cluster, p portrait) error {
	for _, acl := range c.acls(kadm.NewACLs().AnyResource().ResourcePatternType(kadm.ACLPatternAny)) {
		p[fact{"", "ACL " + textOf(acl)}] = "it"
	}
	return nil
}

// checkNamedACLs requires that the plan for a single topic names each ACL that the topic loses.
// It concedes nothing, because the whole recovery must bring them back.
func checkNamedACLs(w *world, plan *recovery.Plan, _ portrait) {
	for _, t := range plan.Topics {
		covering := kadm.NewACLs().Topics(t.Name).ResourcePatternType(kadm.ACLPatternMatch)
		has := w.subject.acls(covering)
		for _, a := range w.twin.acls(covering) {
			if !slices.Contains(has, a) && !slices.Contains(plan.LeftOut.ACLs, textOf(a)) {
				w.t.Errorf("the plan does not name an ACL that covered %s: %s", t.Name, textOf(a))
			}
		}
	}
}

// textOf returns an ACL in the form that a plan has.
func textOf(a kadm.DescribedACL) string {
	return access.ACL{
		Resource:   access.ResourceType(a.Type),
		Name:       a.Name,
		Pattern:    access.PatternType(a.Pattern),
		Principal:  a.Principal,
		Host:       a.Host,
		Operation:  access.Operation(a.Operation),
		Permission: access.Permission(a.Permission),
	}.String()
}

func changeQuota(w *world) {
	entity := pick(w,
		kadm.ClientQuotaEntity{{Type: "user", Name: new("alice")}},
		kadm.ClientQuotaEntity{{Type: "user", Name: new("bob")}, {Type: "client-id"}},
		kadm.ClientQuotaEntity{{Type: "client-id", Name: new("loader")}},
	)
	op := kadm.AlterClientQuotaOp{Key: pick(w, "producer_byte_rate", "consumer_byte_rate"), Value: pick(w, 1e6, 2e6)}
	w.setOrRemove(fmt.Sprint("the quota ", entity, op), func(c *cluster, remove bool) {
		op.Remove = remove
		get(c, func() (kadm.AlteredClientQuotas, error) {
			return c.AlterClientQuotas(ctx,
				[]kadm.AlterClientQuotaEntry{{Entity: entity, Ops: []kadm.AlterClientQuotaOp{op}}})
		})
	})
}

func portrayQuotas(_ *world, c *cluster, p portrait) error {
	for _, quota := range get(c, func() (kadm.DescribedClientQuotas, error) {
		return c.DescribeClientQuotas(ctx, false, nil)
	}) {
		for _, v := range quota.Values {
			p[fact{"", fmt.Sprint("quota ", quota.Entity, " ", v.Key)}] = fmt.Sprint(v.Value)
		}
	}
	return nil
}
