package drivers

import (
	"os"
	"regexp"
	"strings"
)

// cloudVariable matches the names of the variables that the clouds' libraries and Go's TLS read.
var cloudVariable = regexp.MustCompile(`^(AWS|AZURE|GOOGLE|GCE|SSL_CERT)_`)

// trimCloudVariables removes what a file leaves around a value, as in a Secret that was made with `echo`. It changes
// the environment itself, because the libraries read that in many places, and take the values as they are.
func trimCloudVariables() {
	for _, pair := range os.Environ() {
		name, value, _ := strings.Cut(pair, "=")
		if !cloudVariable.MatchString(name) {
			continue
		}
		padding := "\ufeff\r\n\t "
		if strings.HasSuffix(name, "_PASSWORD") { // people choose these, so a space may belong to one
			padding = "\ufeff\r\n"
		}
		if trimmed := strings.Trim(value, padding); trimmed != value {
			_ = os.Setenv(name, trimmed) // it fails only for text that no environment can hold
		}
	}
}
