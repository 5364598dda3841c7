package restore

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"

	"github.com/twmb/franz-go/pkg/kerr"

	"strandline/admin/acl"
	"strandline/admin/client"
	"strandline/admin/output"
	"strandline/admin/report"
	"strandline/broker/security/authorizer"
	"strandline/metadata/access"
	"strandline/metadata/config"
)

// checkReaders refuses a target that someone may read who may not read the old topic (U5).
func (s *Source) checkReaders(ctx context.Context, p *Plan) error {
	if !s.own && !p.topic.Restricted {
		return nil
	}
	var me report.Whoami
	err := s.client.GetStatus(ctx, report.WhoamiPath, &me)
	switch {
	case errors.Is(err, client.ErrStatusUnsupported): // another program, whose ACLs are compared if it has any
	case err != nil:
		return err
	case me.Exposed && !s.own:
		return errors.New("the store's cluster has ACLs or an authorizer, but a broker of this one has no authorizer and " +
			"listens beyond loopback. " + new(config.Broker).ExposureRemedy())
	case me.ACLs != report.Enforced:
		return nil
	}
	acls, err := s.currentACLs(ctx, p)
	if errors.Is(err, kerr.SecurityDisabled) {
		return nil
	}
	if err != nil {
		return err
	}
	here, err := rulesOf(settingsOfAuthorizer(s.brokerConfigs), acls)
	if err != nil {
		return err
	}
	there := here
	if !s.own {
		// A snapshot does not say what its cluster did where no ACL applied, so Kafka's default is assumed.
		if there, err = rulesOf(authorizer.Settings{}, p.topic.ACLs); err != nil {
			return err
		}
	}
	readers := authorizer.NewReaders(authorizer.Topic{Rules: there, Name: p.Topic},
		authorizer.Topic{Rules: here, Name: p.Target})
	if len(readers) == 0 {
		return nil
	}
	var commands []string
	for _, args := range closingCommands(readers, p.Target, me.Principal) {
		commands = append(commands, s.client.Command(args))
	}
	return fmt.Errorf("some who may not read %s could read %s, because of %s. "+
		"Give --to a name that the same ACLs cover, or first run:\n  %s",
		p.Topic, p.Target, causeOf(readers[0]), strings.Join(commands, "\n  "))
}

// currentACLs returns the cluster's ACLs. For a caller that may not list them, the snapshot in its store stands in.
func (s *Source) currentACLs(ctx context.Context, p *Plan) (acls []access.ACL, err error) {
	err = s.client.WithConn(ctx, func(ctx context.Context, conn *client.Connection) error {
		acls, err = acl.Describe(ctx, conn, acl.MatchAll)
		return err
	})
	switch {
	case !client.IsAuthorizationError(err):
		return acls, err
	case s.own && len(p.topic.ACLs) > 0:
		return p.topic.ACLs, nil
	}
	return nil, client.KafkaErrorf(kerr.ClusterAuthorizationFailed,
		"the restore needs Describe on the cluster, to compare who may read %s and %s", p.Topic, p.Target)
}

// settingsOfAuthorizer reads a broker's configs. If they are unknown, it assumes that a topic without ACLs is open.
func settingsOfAuthorizer(configs map[string]string) authorizer.Settings {
	s := authorizer.Settings{AllowIfNoACL: configs["allow.everyone.if.no.acl.found"] != "false"}
	for user := range strings.SplitSeq(configs["super.users"], ";") {
		s.SuperUsers = append(s.SuperUsers, strings.TrimSpace(user))
	}
	return s
}

func rulesOf(s authorizer.Settings, acls []access.ACL) (*authorizer.Rules, error) {
	var rows []access.Row
	for _, a := range acls {
		rows = append(rows, a.Row())
	}
	tables, err := access.Tables{}.Apply(rows)
	return authorizer.NewRules(s, tables.ACLs), err
}

func causeOf(r authorizer.NewReader) string {
	switch {
	case r.OfCopy.Ground == authorizer.NoACLFound:
		return "allow.everyone.if.no.acl.found"
	case r.OfOriginal.Ground == authorizer.ByACL:
		return "a denial that does not cover it (" + r.OfOriginal.ACL.String() + ")"
	}
	return "an ACL (" + r.OfCopy.ACL.String() + ")"
}

// closingCommands returns the arguments of the commands after which none of the readers may read the target.
func closingCommands(readers []authorizer.NewReader, target, caller string) (commands []string) {
	grant := func(principal, rest string) string {
		return "acl grant --principal " + output.ShellQuote(principal) + " --topic " + output.ShellQuote(target) + rest
	}
	for _, r := range readers {
		if r.OfCopy.Ground == authorizer.NoACLFound { // any ACL closes the topic, and this one lets the restore write
			return []string{grant(cmp.Or(caller, "User:*"), " --operation Create,Write,DescribeConfigs")}
		}
		a := r.OfCopy.ACL
		if r.OfOriginal.Ground == authorizer.ByACL { // repeating the denial leaves the other readers their right
			a = r.OfOriginal.ACL
		}
		command := grant(a.Principal, " --operation Read --deny")
		if a.Host != access.Wildcard {
			command += " --host " + output.ShellQuote(a.Host)
		}
		if !slices.Contains(commands, command) {
			commands = append(commands, command)
		}
	}
	return commands
}
