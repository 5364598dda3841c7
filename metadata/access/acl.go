package access

import (
	"fmt"
	"slices"
	"strings"

	"strandline/internal/varint"
)

const (
	// ClusterName is the name of the one resource of type Cluster.
	ClusterName = "kafka-cluster"
	// Wildcard stands for every name in a literal pattern, and for every host.
	Wildcard = "*"
)

// These enums use the numeric values of the Kafka protocol. The Any* constants and Match are valid only in filters.
type (
	// ResourceType is the kind of thing that an ACL protects.
	ResourceType int8
	// PatternType says how an ACL's name is compared.
	PatternType int8
	// Operation is what an ACL allows or denies.
	Operation int8
	// Permission says whether an ACL allows or denies.
	Permission int8
)

// Resource types.
const (
	AnyResource ResourceType = iota + 1
	Topic
	Group
	Cluster
	TransactionalID
	DelegationToken
	User
)

// Pattern types.
const (
	AnyPattern PatternType = iota + 1
	Match
	Literal
	Prefixed
)

// Operations.
const (
	AnyOperation Operation = iota + 1
	All
	Read
	Write
	Create
	Delete
	Alter
	Describe
	ClusterAction
	DescribeConfigs
	AlterConfigs
	IdempotentWrite
	CreateTokens
	DescribeTokens
	TwoPhaseCommit
)

// Permissions.
const (
	AnyPermission Permission = iota + 1
	Deny
	Allow
)

var (
	resourceNames   = strings.Fields("Any Topic Group Cluster TransactionalId DelegationToken User")
	patternNames    = strings.Fields("Any Match Literal Prefixed")
	permissionNames = strings.Fields("Any Deny Allow")
	operationNames  = strings.Fields("Any All Read Write Create Delete Alter Describe ClusterAction DescribeConfigs " +
		"AlterConfigs IdempotentWrite CreateTokens DescribeTokens TwoPhaseCommit")
)

func isKnownEnum[T ~int8](names []string, v T) bool { return v >= 1 && int(v) <= len(names) }

func enumName[T ~int8](names []string, v T) string {
	if !isKnownEnum(names, v) {
		return "Unknown"
	}
	return names[v-1]
}

func (r ResourceType) String() string { return enumName(resourceNames, r) }
func (p PatternType) String() string  { return enumName(patternNames, p) }
func (o Operation) String() string    { return enumName(operationNames, o) }
func (p Permission) String() string   { return enumName(permissionNames, p) }

// ParseOperation finds an operation other than AnyOperation. It ignores case, hyphens and
// underscores.
func ParseOperation(name string) (Operation, bool) {
	name = strings.NewReplacer("-", "", "_", "").Replace(name)
	o := Operation(1 + slices.IndexFunc(operationNames, func(n string) bool { return strings.EqualFold(n, name) }))
	return o, o > AnyOperation
}

// ACL allows or denies one operation on the resources that match a pattern.
type ACL struct {
	Resource   ResourceType
	Pattern    PatternType
	Name       string
	Principal  string // such as User:alice
	Host       string // Wildcard, an address or a CIDR range
	Operation  Operation
	Permission Permission
}

func (a ACL) String() string {
	prefixed := ""
	if a.Pattern == Prefixed {
		prefixed = "prefixed "
	}
	return fmt.Sprintf("%s %s from %s to %s %s %s%q",
		a.Permission, a.Principal, a.Host, a.Operation, a.Resource, prefixed, a.Name)
}

// Covers reports whether the ACL's pattern applies to a resource's name.
func (a ACL) Covers(name string) bool {
	if a.Pattern == Prefixed {
		return strings.HasPrefix(name, a.Name)
	}
	return a.Name == name || a.Name == Wildcard
}

// Row returns the row that stores the ACL.
func (a ACL) Row() Row {
	key := varint.String(varint.String(patternKey(a.Resource, a.Pattern, a.Name), a.Principal), a.Host)
	return Row{Key: string(append(key, byte(a.Operation), byte(a.Permission))), Value: valueVersion}
}

func patternKey(resource ResourceType, pattern PatternType, name string) []byte {
	return varint.String([]byte{aclKeyPrefix, byte(resource), byte(pattern)}, name)
}

func readACL(key, _ *varint.Reader) ACL {
	return ACL{
		Resource:   ResourceType(key.Byte()),
		Pattern:    PatternType(key.Byte()),
		Name:       key.String(),
		Principal:  key.String(),
		Host:       key.String(),
		Operation:  Operation(key.Byte()),
		Permission: Permission(key.Byte()),
	}
}

// Filter selects ACLs as Kafka's AclBindingFilter does.
type Filter struct {
	ACL
	// AnyName, AnyPrincipal and AnyHost each make the filter match every value of that field.
	AnyName, AnyPrincipal, AnyHost bool
}

// Known reports whether this build knows all of the filter's enum values.
func (f Filter) Known() bool {
	return isKnownEnum(resourceNames, f.Resource) && isKnownEnum(patternNames, f.Pattern) &&
		isKnownEnum(operationNames, f.Operation) && isKnownEnum(permissionNames, f.Permission)
}

// Exact reports whether the filter leaves no field open, and so selects only f.ACL.
func (f Filter) Exact() bool {
	exactClient := !f.AnyPrincipal && !f.AnyHost
	exactRight := f.Operation != AnyOperation && f.Permission != AnyPermission
	return f.exactPattern() && exactClient && exactRight
}

// exactPattern reports whether the filter selects the ACLs of only one resource pattern.
func (f Filter) exactPattern() bool {
	return f.Resource != AnyResource && !f.AnyName && (f.Pattern == Literal || f.Pattern == Prefixed)
}

// Matches reports whether the filter selects an ACL.
func (f Filter) Matches(a ACL) bool {
	nameMatches := f.AnyName || f.Name == a.Name || (f.Pattern == Match && a.Covers(f.Name))
	typeMatches := f.Resource == AnyResource || f.Resource == a.Resource
	patternMatches := f.Pattern == AnyPattern || f.Pattern == Match || f.Pattern == a.Pattern
	if !nameMatches || !typeMatches || !patternMatches {
		return false
	}
	principalMatches := f.AnyPrincipal || f.Principal == a.Principal
	hostMatches := f.AnyHost || f.Host == a.Host
	operationMatches := f.Operation == AnyOperation || f.Operation == a.Operation
	permissionMatches := f.Permission == AnyPermission || f.Permission == a.Permission
	return principalMatches && hostMatches && operationMatches && permissionMatches
}

// Find returns the ACLs that match f. If f names an exact resource pattern, Find avoids scanning the whole table.
func (t Tables) Find(f Filter) (found []ACL) {
	var prefix []byte
	if f.exactPattern() {
		prefix = patternKey(f.Resource, f.Pattern, f.Name)
		if !f.AnyPrincipal {
			prefix = varint.String(prefix, f.Principal)
		}
	}
	t.ACLs.walk(prefix, func(a ACL) bool {
		if f.Matches(a) {
			found = append(found, a)
		}
		return true
	})
	return found
}
