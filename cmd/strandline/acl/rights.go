package acl

import (
	"net/netip"
	"slices"
	"strings"

	"github.com/spf13/cobra"
	"github.com/spf13/pflag"

	ops "strandline/admin/acl"
	"strandline/admin/usage"
	"strandline/metadata/access"
)

// selectionFlags holds the flags that name principals and resources.
type selectionFlags struct {
	principals, topics, groups, txnIDs []string
	cluster                            bool
}

func (s *selectionFlags) addTo(fl *pflag.FlagSet) {
	fl.StringArrayVar(&s.principals, "principal", nil,
		"a `principal` such as User:alice, or just alice; '*' is every user; may be repeated")
	fl.StringArrayVar(&s.topics, "topic", nil, "a topic's `name`; '*' is every topic; may be repeated")
	fl.StringArrayVar(&s.groups, "group", nil, "a group's `id`; '*' is every group; may be repeated")
	fl.StringArrayVar(&s.txnIDs, "transactional-id", nil, "a transactional `id`; '*' is every id; may be repeated")
	fl.BoolVar(&s.cluster, "cluster", false, "the cluster")
}

// resources returns ACLs that have only a resource type and a name.
func (s *selectionFlags) resources() []access.ACL {
	all := slices.Concat(aclsFor(access.Topic, 0, s.topics, 0), aclsFor(access.Group, 0, s.groups, 0),
		aclsFor(access.TransactionalID, 0, s.txnIDs, 0))
	if s.cluster {
		all = append(all, access.ACL{Resource: access.Cluster, Name: access.ClusterName})
	}
	return all
}

// aclsFor returns an ACL for each name and operation, without principal, host and permission.
func aclsFor(
	resource access.ResourceType, pattern access.PatternType, names []string, operations ...access.Operation,
) (acls []access.ACL) {
	for _, name := range names {
		for _, o := range operations {
			acls = append(acls, access.ACL{Resource: resource, Pattern: pattern, Name: name, Operation: o})
		}
	}
	return acls
}

// grantFlags holds the flags that grant and revoke share.
type grantFlags struct {
	selectionFlags
	hosts, operations                    []string
	deny, prefixed                       bool
	producer, consumer, transactions     bool
	table                                bool
	streams, connect                     string
	inputs, outputs, storage, connectors []string
}

func (g *grantFlags) addTo(cmd *cobra.Command) {
	fl := cmd.Flags()
	g.selectionFlags.addTo(fl)
	fl.StringArrayVar(&g.hosts, "host", nil, "from this IP `address` or CIDR range only; may be repeated")
	fl.StringSliceVar(&g.operations, "operation", nil,
		"an `operation` such as Read, Write, Describe or All; comma-separated or repeated")
	fl.BoolVar(&g.deny, "deny", false, "an ACL that denies the operation")
	fl.BoolVar(&g.prefixed, "prefixed", false,
		"treat the names of --topic, --group, --transactional-id, --input and --output-topic as prefixes")
	fl.BoolVar(&g.producer, "producer", false, "preset: create and write --topic, and use --transactional-id if given")
	fl.BoolVar(&g.consumer, "consumer", false, "preset: read --topic as a member of --group")
	fl.BoolVar(&g.transactions, "transactions", false,
		"preset: use --transactional-id, and commit the offsets of --group if given")
	fl.BoolVar(&g.table, "table", false, "preset: copy --topic into a table with table run")
	fl.StringVar(&g.streams, "streams", "", "preset: run the Kafka Streams application with this application.`id`")
	fl.StringVar(&g.connect, "connect", "", "preset: run the Kafka Connect workers with this group.`id`")
	fl.StringArrayVar(&g.inputs, "input", nil, "a `topic` that --streams or --connect reads; may be repeated")
	fl.StringArrayVar(&g.outputs, "output-topic", nil, "a `topic` that --streams or --connect writes; may be repeated")
	fl.StringArrayVar(&g.storage, "storage-topic", nil, "a config, offset or status `topic` of --connect; give all three")
	fl.StringArrayVar(&g.connectors, "connector", nil, "the `name` of a connector of --connect; may be repeated")
}

// acls returns the ACLs that the flags describe.
func (g *grantFlags) acls() ([]access.ACL, error) {
	if g.principals == nil || slices.Contains(g.principals, "") {
		return nil, usage.Errorf("want --principal, as in --principal User:alice")
	}
	hosts := g.hosts
	if hosts == nil {
		hosts = []string{access.Wildcard}
	}
	if i := slices.IndexFunc(hosts, isInvalidHost); i >= 0 {
		return nil, usage.Errorf("--host %q: want an IP address, a CIDR range or '*'", hosts[i])
	}
	patterns, err := g.patterns()
	if err != nil {
		return nil, err
	}
	var acls []access.ACL
	for _, a := range patterns {
		switch {
		case a.Name == "":
			return nil, usage.Errorf("the name of a %s is empty", a.Resource)
		case a.Pattern == access.Prefixed && a.Name[len(a.Name)-1] == '*':
			return nil, usage.Errorf("the prefix %q would match a literal *; leave the * out", a.Name)
		case a.Resource == access.Topic && len(a.Name) > 1 && a.Name[len(a.Name)-1] == '*':
			return nil, usage.Errorf("%q matches no topic; leave the * out and add --prefixed", a.Name)
		}
		a.Permission = access.Allow
		if g.deny {
			a.Permission = access.Deny
		}
		for _, p := range g.principals {
			if kind, name, _ := strings.Cut(principalOf(p), ":"); name == "" ||
				(kind != "User" && strings.EqualFold(kind, "User")) {
				return nil, usage.Errorf("%q matches no client; write User:NAME, or the name alone", p)
			}
			for _, host := range hosts {
				a.Principal, a.Host = principalOf(p), host
				acls = append(acls, a)
			}
		}
	}
	return ops.SortUnique(acls), nil
}

func isInvalidHost(host string) bool {
	_, notAddress := netip.ParseAddr(host)
	_, notRange := netip.ParsePrefix(host)
	return host != access.Wildcard && notAddress != nil && notRange != nil
}

func (g *grantFlags) pattern() access.PatternType {
	if g.prefixed {
		return access.Prefixed
	}
	return access.Literal
}

// patterns returns the resources and operations, from a preset or from --operation.
func (g *grantFlags) patterns() (acls []access.ACL, _ error) {
	application, plainClient := g.streams != "" || g.connect != "", g.producer || g.consumer || g.transactions || g.table
	switch {
	case g.connect == "" && len(g.storage)+len(g.connectors) > 0:
		return nil, usage.Errorf("--storage-topic and --connector need --connect")
	case !application && len(g.inputs)+len(g.outputs) > 0:
		return nil, usage.Errorf("--input and --output-topic need --streams or --connect")
	case (application || plainClient) && (g.operations != nil || g.deny || g.cluster):
		return nil, usage.Errorf("a preset takes no --operation, --deny or --cluster")
	case application && (plainClient || g.resources() != nil || (g.streams != "" && g.connect != "")):
		return nil, usage.Errorf(
			"--streams and --connect take no other preset, and name their topics with --input and --output-topic")
	case g.streams != "":
		return g.kafkaStreamsACLs(), nil
	case g.connect != "":
		return g.kafkaConnectACLs()
	case plainClient:
		return g.producerConsumerACLs()
	case g.operations == nil || g.resources() == nil:
		return nil, usage.Errorf(
			"want a preset such as --producer, or --operation with --topic, --group, --transactional-id or --cluster")
	}
	for _, name := range g.operations {
		o, ok := access.ParseOperation(name)
		if !ok {
			return nil,
				usage.Errorf("--operation %q: want All, Read, Write, Create, Delete, Alter, Describe, DescribeConfigs, "+
					"AlterConfigs, ClusterAction or IdempotentWrite", name)
		}
		for _, a := range g.resources() {
			a.Operation, a.Pattern = o, g.pattern()
			if a.Resource == access.Cluster {
				a.Pattern = access.Literal
			}
			acls = append(acls, a)
		}
	}
	return acls, nil
}
