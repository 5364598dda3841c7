package main

import (
	"cmp"
	"net/url"
	"regexp"
	"slices"
	"strings"
)

const hidden = "[hidden]"

// secretBytesMin keeps values such as "true" from being hidden everywhere.
const secretBytesMin = 6

var (
	secretVariable = regexp.MustCompile(`(?i)SECRET|PASSWORD|TOKEN|CREDENTIAL|CONNECTION_STRING|_KEY(_ID)?$`)

	// secretForms match credentials from files and metadata services, whose values this program never sees.
	// The first group of each is the text before the secret.
	secretForms = []*regexp.Regexp{
		regexp.MustCompile(`(?i)(\b(?:Bearer|SharedKey) +)[^\s"']+`),
		regexp.MustCompile(`(?i)((?:\bsig|signature|credential|secret|token|assertion)(?:=|\\?": *\\?"))[^\s"'&,]+`),
		regexp.MustCompile(`(?i)(x-amz-security-token: *)[^\s"']+`),
		regexp.MustCompile(`(://)[^\s/@]+@`),
		regexp.MustCompile(`()\b(?:AKIA|ASIA)[A-Z0-9]{16}\b`),
		regexp.MustCompile(`()\b(?:ya29\.|eyJ)[\w.-]{20,}`), // Google's tokens, and JSON Web Tokens
	}
)

// secrets are texts that the report must not show, the longest first.
type secrets []string

func secretsOf(environ []string) (s secrets) {
	for _, pair := range environ {
		name, value, _ := strings.Cut(pair, "=")
		if !secretVariable.MatchString(name) {
			continue
		}
		// The report is printed line by line.
		for line := range strings.Lines(value) {
			if line = strings.TrimSpace(line); len(line) >= secretBytesMin {
				s = append(s, line, url.QueryEscape(line))
			}
		}
	}
	// A secret may contain a shorter one, such as its user's name.
	slices.SortFunc(s, func(a, b string) int { return cmp.Compare(len(b), len(a)) })
	return s
}

func (s secrets) hide(text string) string {
	for _, secret := range s {
		text = strings.ReplaceAll(text, secret, hidden)
	}
	for _, form := range secretForms {
		text = form.ReplaceAllString(text, "${1}"+hidden)
	}
	return text
}
