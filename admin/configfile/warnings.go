package configfile

import (
	"regexp"
	"strings"

	"strandline/metadata/config"
)

// valueWarning detects shell, Windows or other foreign syntax in a config value, such as quotes or ~, which the server
// would take literally. The value is still valid, so it causes a warning rather than an error.
type valueWarning struct {
	pattern *regexp.Regexp
	text    string
}

// propertyWarnings apply to every value of a properties file.
var propertyWarnings = []valueWarning{
	{
		regexp.MustCompile(`^(".*"|'.*'|[“„‘].*[”“’])\s*$`),
		"the quotes are part of the value; remove them if that is not intended",
	},
	{regexp.MustCompile(`\s#`), "the text after # is part of the value; put a comment on its own line"},
}

// pathWarnings apply to the keys that name files or directories, from any source.
var pathWarnings = []valueWarning{
	{regexp.MustCompile(`(^|,)\s*~`), "~ is not expanded; write the home directory's path"},
	{regexp.MustCompile(`\$[{(A-Za-z_]|%\w+%`), "variables are not expanded; write their values"},
	{regexp.MustCompile(`(^|,)\s*[A-Za-z]:`), "a Windows path is read as a relative name"},
	{regexp.MustCompile(`^\[.*\]$`), "the brackets are part of the value; separate directories with commas alone"},
	{regexp.MustCompile(`\n|[^,\s]\s*[;:\s]\s*/`), "this is one path; separate directories with commas"},
}

var pathKey = regexp.MustCompile(`\.(dirs?|file)$`)

// firstWarning returns the text of the first warning whose pattern matches value, or "".
func firstWarning(value string, checks []valueWarning) string {
	for _, d := range checks {
		if d.pattern.MatchString(value) {
			return d.text
		}
	}
	return ""
}

// lineContinuationWarning detects a line that sets a key, but that a backslash has
// joined to the line before it.
func lineContinuationWarning(line string) string {
	key, _, _ := strings.Cut(line, "=")
	key = strings.ToLower(strings.TrimSpace(key))
	if _, known := config.BrokerKey(key); !known {
		return ""
	}
	return "the backslash at the end of the line makes the line of " + key + " part of the value; remove it"
}
