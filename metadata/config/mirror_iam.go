package config

import (
	"net/netip"
	"path"
	"regexp"
	"slices"
	"strings"
)

// The broker keys that say where a mirror may log in with AWS_MSK_IAM. They cannot change while the
// broker runs, because a caller who may alter configs could then borrow the broker's AWS identity.
const (
	MirrorIAMHostsKey = "mirror.iam.allowed.hosts"
	MirrorIAMRolesKey = "mirror.iam.allowed.roles"
)

// MirrorIAM limits the logins of mirrors with AWS_MSK_IAM. The zero value allows none.
type MirrorIAM struct {
	Hosts []string // host names, IP addresses, and names with * in their first label
	Roles []string // ARNs
}

func mirrorIAMKeys() []Key {
	return []Key{
		defineKey(
			MirrorIAMHostsKey,
			List,
			"",
			hostPatternsRule{},
			"Source hosts at which a mirror may log in with AWS_MSK_IAM, as this broker's AWS identity or as an allowed role. "+
				"In a name's first label, `*` stands for any text without a dot.",
		).notInKafka(),
		defineKey(MirrorIAMRolesKey, List, "", roleARNsRule{},
			"ARNs of the IAM roles that a mirror may assume with awsRoleArn.").notInKafka(),
	}
}

// AllowsHost reports whether a mirror may log in at a host, which has no port.
func (m MirrorIAM) AllowsHost(host string) bool {
	labels := hostLabels(host)
	return slices.ContainsFunc(m.Hosts, func(pattern string) bool {
		return slices.EqualFunc(hostLabels(pattern), labels, func(want, have string) bool {
			matched, _ := path.Match(want, have) // hostPatternsRule has refused malformed patterns
			return matched
		})
	})
}

// AllowsRole reports whether a mirror may assume a role.
func (m MirrorIAM) AllowsRole(arn string) bool { return slices.Contains(m.Roles, arn) }

func hostLabels(host string) []string {
	return strings.Split(strings.TrimSuffix(strings.ToLower(host), "."), ".")
}

var (
	hostPatternRegexp = regexp.MustCompile(`^([\w-]+|[\w*-]+(\.[\w-]+)+)\.?$`)
	roleARNRegexp     = regexp.MustCompile(`^arn:[\w-]+:iam::\d{12}:role/[^\s*]+$`)
)

// hostPatternsRule is a list of hosts for MirrorIAM.
type hostPatternsRule struct{}

func (hostPatternsRule) violation(_ string, v any) string {
	for _, host := range v.([]string) {
		if _, err := netip.ParseAddr(host); err != nil && !hostPatternRegexp.MatchString(host) {
			return "want hosts without ports, with * only in the first of several labels, such as *.shop.abc123.c2.kafka.eu-west-1.amazonaws.com"
		}
	}
	return ""
}

// roleARNsRule is a list of IAM roles.
type roleARNsRule struct{}

func (roleARNsRule) violation(_ string, v any) string {
	for _, arn := range v.([]string) {
		if !roleARNRegexp.MatchString(arn) {
			return "want ARNs of roles without wildcards, such as arn:aws:iam::123456789012:role/mirror"
		}
	}
	return ""
}
