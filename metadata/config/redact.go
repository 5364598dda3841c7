package config

import (
	"regexp"
	"strings"
)

var (
	urlSchemeRegexp = regexp.MustCompile(`^\W*[A-Za-z][A-Za-z0-9]*://`)
	// localPathRegexp matches a file URL without a host, which has no place for a login.
	localPathRegexp = regexp.MustCompile(`^file:(///|/?[^/])`)
)

// holdingURL marks a key whose value is shown only through RedactURL.
func (k Key) holdingURL() Key {
	k.isURL = true
	return k
}

// RedactURL hides the user, the password and the query of a URL, even of a malformed one. It avoids url.Parse, which
// would split the URL in the wrong places if the password has special characters.
func RedactURL(url string) string {
	const hidden = "[hidden]"
	scheme := urlSchemeRegexp.FindString(url)
	rest, query, hasQuery := strings.Cut(url[len(scheme):], "?")
	if strings.Contains(query, "@") { // the question mark may be part of a password
		return scheme + hidden
	}
	if at := strings.LastIndex(rest, "@"); at >= 0 && !localPathRegexp.MatchString(url) {
		rest = hidden + rest[at:]
	}
	if hasQuery {
		rest += "?" + hidden
	}
	return scheme + rest
}
