package keystore

import (
	"crypto/x509"
	"encoding/asn1"
	"fmt"
	"regexp"
	"slices"
	"strconv"
	"strings"
)

// Anonymous is the principal of a peer without a certificate.
const Anonymous = "User:ANONYMOUS"

// Nameless is the principal of every certificate without a subject, so it tells no peer from another.
const Nameless = "User:"

// attributeNames are the attributes that Java's RFC 2253 form writes by name.
var attributeNames = map[string]string{
	"2.5.4.3":                    "CN",
	"2.5.4.6":                    "C",
	"2.5.4.7":                    "L",
	"2.5.4.8":                    "ST",
	"2.5.4.9":                    "STREET",
	"2.5.4.10":                   "O",
	"2.5.4.11":                   "OU",
	"0.9.2342.19200300.100.1.1":  "UID",
	"0.9.2342.19200300.100.1.25": "DC",
}

// attributeSET is one part of a distinguished name. The suffix SET tells encoding/asn1 its type.
type attributeSET []struct {
	Type  asn1.ObjectIdentifier
	Value asn1.RawValue
}

// Subject formats a certificate's subject in RFC 2253 form, as Java does. Go's formatting orders and names attributes
// differently.
func Subject(cert *x509.Certificate) string {
	var name []attributeSET
	if _, err := asn1.Unmarshal(cert.RawSubject, &name); err != nil {
		return fmt.Sprintf("#%x", cert.RawSubject)
	}
	var parts []string
	for _, set := range slices.Backward(name) {
		var attributes []string
		for _, a := range set {
			var text string
			keyword, named := attributeNames[a.Type.String()]
			if !named {
				keyword = a.Type.String()
			}
			if _, err := asn1.Unmarshal(a.Value.FullBytes, &text); named && err == nil {
				attributes = append(attributes, keyword+"="+escapeDNValue(text))
			} else {
				attributes = append(attributes, fmt.Sprintf("%s=#%x", keyword, a.Value.FullBytes))
			}
		}
		parts = append(parts, strings.Join(attributes, "+"))
	}
	return strings.Join(parts, ",")
}

func escapeDNValue(value string) string {
	const blank = " \r"
	from, to := len(value)-len(strings.TrimLeft(value, blank)), len(strings.TrimRight(value, blank))
	var b strings.Builder
	for i, r := range value {
		switch {
		case r == 0:
			b.WriteString(`\00`)
		case i < from || i >= to || strings.ContainsRune(`,=+<>#;"\`, r):
			b.WriteString(`\` + string(r))
		default:
			b.WriteRune(r)
		}
	}
	return b.String()
}

// mappingRule is one entry of ssl.principal.mapping.rules. DEFAULT has no pattern.
type mappingRule struct {
	whole, pattern *regexp.Regexp
	template       string
	letterCase     string // L, U or empty
}

var (
	ruleSyntax     = regexp.MustCompile(`^\s*(?:DEFAULT|RULE:((?:\\.|[^\\/])*)/((?:\\.|[^\\/])*)/([LU]?)[^,]*)\s*(?:,|$)`)
	groupReference = regexp.MustCompile(`\\.|\$\{\w+\}|\$[0-9]*`)
)

func parseMappingRules(text string) ([]mappingRule, error) {
	if strings.TrimSpace(text) == "" {
		return []mappingRule{{}}, nil
	}
	var rules []mappingRule
	for strings.TrimSpace(text) != "" {
		m := ruleSyntax.FindStringSubmatch(text)
		if m == nil {
			return nil, fmt.Errorf(
				"ssl.principal.mapping.rules: %q is neither DEFAULT nor RULE:pattern/replacement/ with an optional L or U",
				text)
		}
		text = text[len(m[0]):]
		r := mappingRule{letterCase: m[3]}
		if strings.HasPrefix(strings.TrimSpace(m[0]), "RULE:") {
			var err error
			if r.pattern, err = regexp.Compile(m[1]); err == nil {
				r.whole, err = regexp.Compile(`^(?:` + m[1] + `)$`)
			}
			if err != nil {
				return nil, fmt.Errorf(
					"ssl.principal.mapping.rules: patterns have RE2's syntax, without lookarounds and backreferences: %w", err)
			}
			r.template = javaReplacementToGo(m[2], r.pattern.NumSubexp())
		}
		rules = append(rules, r)
	}
	return rules, nil
}

// javaReplacementToGo translates a regexp replacement from Java's syntax to Go's. In $123, the longest prefix of digits
// that is a valid group number is the reference. If there is no such prefix, the text is literal.
func javaReplacementToGo(replacement string, groups int) string {
	return groupReference.ReplaceAllStringFunc(replacement, func(ref string) string {
		switch {
		case ref[0] == '\\':
			return strings.ReplaceAll(ref[1:], "$", "$$")
		case strings.HasPrefix(ref, "${"):
			return ref
		}
		for end := len(ref); end > 1; end-- {
			if n, err := strconv.Atoi(ref[1:end]); err == nil && n <= groups {
				return "${" + strconv.Itoa(n) + "}" + ref[end:]
			}
		}
		return "$" + ref
	})
}

// mapSubject applies the first rule that matches the whole subject.
func mapSubject(rules []mappingRule, subject string) (name string, ok bool) {
	for _, r := range rules {
		if r.pattern == nil {
			return subject, true
		}
		if !r.whole.MatchString(subject) {
			continue
		}
		name = r.pattern.ReplaceAllString(subject, r.template)
		switch r.letterCase {
		case "L":
			name = strings.ToLower(name)
		case "U":
			name = strings.ToUpper(name)
		}
		return name, true
	}
	return "", false
}
