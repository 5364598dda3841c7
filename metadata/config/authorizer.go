package config

import "strings"

// StandardAuthorizer is the only value of authorizer.class.name that is served.
const StandardAuthorizer = "org.apache.kafka.metadata.authorizer.StandardAuthorizer"

func authorizerKeys() []Key {
	return []Key{
		defineKey("authorizer.class.name", String, "", nil,
			"Set it to "+StandardAuthorizer+
				" to check every request against the ACLs. If empty, every client may do everything."),
		defineKey("super.users", String, "", nil,
			"Principals that may do everything, separated by semicolons, such as User:admin;User:CN=node,O=acme."),
		defineKey("allow.everyone.if.no.acl.found", Bool, "false", nil,
			"Whether a resource that no ACL matches is open to every principal."),
		defineKey(
			"authorizer.report.only",
			Bool,
			"false",
			nil,
			"Whether the authorizer allows every request, and only reports those that it would deny. `strandline acl suggest` lists them.",
		).
			notInKafka(),
	}
}

func parseAuthorizer(b *Broker, v values) error {
	switch class := v.text("authorizer.class.name"); class {
	case "":
	case StandardAuthorizer:
		b.Authorizer = true
	default:
		return keyErr("authorizer.class.name", "authorizer.class.name: %s is a Java class, which cannot run here; use %s",
			class, StandardAuthorizer)
	}
	for user := range strings.SplitSeq(v.text("super.users"), ";") {
		if user = strings.TrimSpace(user); user == "" {
			continue
		}
		if b.Authorizer && !strings.Contains(user, ":") {
			return keyErr("super.users", "super.users: %q is no principal; write User:%s", user, user)
		}
		if b.Authorizer && strings.Contains(user, ",User:") {
			return keyErr("super.users", "super.users: %q is one principal; separate several with semicolons", user)
		}
		b.SuperUsers = append(b.SuperUsers, user)
	}
	b.AllowIfNoACL, b.AuthorizerReportOnly = v.bool("allow.everyone.if.no.acl.found"), v.bool("authorizer.report.only")
	if b.AuthorizerReportOnly && !b.Authorizer {
		return keyErr("authorizer.report.only", "authorizer.report.only needs authorizer.class.name=%s", StandardAuthorizer)
	}
	return nil
}

// authorizerWarnings warns of ACL-related keys that are set although the node has no authorizer.
func authorizerWarnings(b Broker) (warnings []Warning) {
	for _, key := range []string{"super.users", "allow.everyone.if.no.acl.found"} {
		if b.Static[key] != "" && !b.Authorizer {
			warnings = append(warnings, Warning{
				Key:  key,
				Text: key + " restricts no client: without authorizer.class.name, every client may do everything",
			})
		}
	}
	return warnings
}
