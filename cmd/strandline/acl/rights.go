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
	fl.StringArrayVar(&s.principals, "principal", nil, "a `principal` such as User:alice, or just alice; '*' is every user; may be repeated")
	fl.StringArrayVar(&s.topics, "topic", nil, "a topic's `name`; '*' is every topic; may be repeated")
	fl.StringArrayVar(&s.groups, "group", nil, "a group's `id`; '*' is every group; may be repeated")
	fl.StringArrayVar(&s.txnIDs, "transactional-id", nil, "a transactional `id`; '*' is every id; may be repeated")
	fl.BoolVar(&s.cluster, "cluster", false, "the cluster")
}

// resources returns ACLs that have only a resource type and a name.
func (s *selectionFlags) resources() []access.ACL {
	all := slices.Concat(aclsFor(access.Topic, 0, s.topics, 0), aclsFor(access.Group, 0, s.groups, 0), aclsFor(access.TransactionalID, 0, s.txnIDs, 0))
	if s.cluster {
		all = append(all, access.ACL{Resource: access.Cluster, Name: access.ClusterName})
	}
	return all
}

// aclsFor returns an ACL for each name and operation, without principal, host and permission.
func aclsFor(resource access.ResourceType, pattern access.PatternType, names []string, operations ...access.Operation) (acls []access.ACL) {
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

func (r *grantFlags) addTo(cmd *cobra.Command) {
	fl := cmd.Flags()
	r.selectionFlags.addTo(fl)
	fl.StringArrayVar(&r.hosts, "host", nil, "from this IP `address` or CIDR range only; may be repeated")
	fl.StringSliceVar(&r.operations, "operation", nil, "an `operation` such as Read, Write, Describe or All; comma-separated or repeated")
	fl.BoolVar(&r.deny, "deny", false, "an ACL that denies the operation")
	fl.BoolVar(&r.prefixed, "prefixed", false, "treat the names of --topic, --group, --transactional-id, --input and --output-topic as prefixes")
	fl.BoolVar(&r.producer, "producer", false, "preset: create and write --topic, and use --transactional-id if given")
	fl.BoolVar(&r.consumer, "consumer", false, "preset: read --topic as a member of --group")
	fl.BoolVar(&r.transactions, "transactions", false, "preset: use --transactional-id, and commit the offsets of --group if given")
	fl.BoolVar(&r.table, "table", false, "preset: copy --topic into a table with table run")
	fl.StringVar(&r.streams, "streams", "", "preset: run the Kafka Streams application with this application.`id`")
	fl.StringVar(&r.connect, "connect", "", "preset: run the Kafka Connect workers with this group.`id`")
	fl.StringArrayVar(&r.inputs, "input", nil, "a `topic` that --streams or --connect reads; may be repeated")
	fl.StringArrayVar(&r.outputs, "output-topic", nil, "a `topic` that --streams or --connect writes; may be repeated")
	fl.StringArrayVar(&r.storage, "storage-topic", nil, "a config, offset or status `topic` of --connect; give all three")
	fl.StringArrayVar(&r.connectors, "connector", nil, "the `name` of a connector of --connect; may be repeated")
	usage.RejectConflictingRepeats(fl, "streams", "connect")
}

// acls returns the ACLs that the flags describe.
func (r *grantFlags) acls() ([]access.ACL, error) {
	if r.principals == nil || slices.Contains(r.principals, "") {
		return nil, usage.Errorf("want --principal, as in --principal User:alice")
	}
	hosts := r.hosts
	if hosts == nil {
		hosts = []string{access.Wildcard}
	}
	if i := slices.IndexFunc(hosts, isInvalidHost); i >= 0 {
		return nil, usage.Errorf("--host %q: want an IP address, a CIDR range or '*'", hosts[i])
	}
	patterns, err := r.patterns()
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
		if r.deny {
			a.Permission = access.Deny
		}
		for _, p := range r.principals {
			if kind, name, _ := strings.Cut(principalOf(p), ":"); name == "" || kind != "User" && strings.EqualFold(kind, "User") {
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

func (r *grantFlags) pattern() access.PatternType {
	if r.prefixed {
		return access.Prefixed
	}
	return access.Literal
}

// patterns returns the resources and operations, from a preset or from --operation.
func (r *grantFlags) patterns() (acls []access.ACL, _ error) {
	application, plainClient := r.streams != "" || r.connect != "", r.producer || r.consumer || r.transactions || r.table
	switch {
	case r.connect == "" && len(r.storage)+len(r.connectors) > 0:
		return nil, usage.Errorf("--storage-topic and --connector need --connect")
	case !application && len(r.inputs)+len(r.outputs) > 0:
		return nil, usage.Errorf("--input and --output-topic need --streams or --connect")
	case (application || plainClient) && (r.operations != nil || r.deny || r.cluster):
		return nil, usage.Errorf("a preset takes no --operation, --deny or --cluster")
	case application && (plainClient || r.resources() != nil || r.streams != "" && r.connect != ""):
		return nil, usage.Errorf("--streams and --connect take no other preset, and name their topics with --input and --output-topic")
	case r.streams != "":
		return r.kafkaStreamsACLs(), nil
	case r.connect != "":
		return r.kafkaConnectACLs()
	case plainClient:
		return r.producerConsumerACLs()
	case r.operations == nil || r.resources() == nil:
		return nil, usage.Errorf("want a preset such as --producer, or --operation with --topic, --group, --transactional-id or --cluster")
	}
	for _, name := range r.operations {
		o, ok := access.ParseOperation(name)
		if !ok {
			return nil, usage.Errorf("--operation %q: want All, Read, Write, Create, Delete, Alter, Describe, DescribeConfigs, "+
				"AlterConfigs, ClusterAction or IdempotentWrite", name)
		}
		for _, a := range r.resources() {
			a.Operation, a.Pattern = o, r.pattern()
			if a.Resource == access.Cluster {
				a.Pattern = access.Literal
			}
			acls = append(acls, a)
		}
	}
	return acls, nil
}
