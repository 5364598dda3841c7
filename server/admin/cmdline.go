package admin

import (
	"io"
	"net/http"
	"os"
	"strings"
)

// serveCmdline serves /debug/pprof/cmdline with the values of settings hidden.
func serveCmdline(w http.ResponseWriter, _ *http.Request) {
	w.Header().Set("X-Content-Type-Options", "nosniff")
	w.Header().Set("Content-Type", "text/plain; charset=utf-8")
	_, _ = io.WriteString(w, strings.Join(redactValues(os.Args), "\x00"))
}

// redactValues hides the value of every key=value argument. No key is exempt, because any value may contain a secret,
// for example inside a URL.
func redactValues(args []string) []string {
	shown := make([]string, len(args))
	for i, arg := range args {
		shown[i] = arg
		setting := arg
		if strings.HasPrefix(arg, "-") {
			_, setting, _ = strings.Cut(arg, "=")
		}
		if _, value, ok := strings.Cut(setting, "="); ok && i > 0 {
			shown[i] = strings.TrimSuffix(arg, value) + "[hidden]"
		}
	}
	return shown
}
