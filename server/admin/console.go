package admin

import (
	"context"
	"net"
	"net/http"
	"strings"
)

// withConsole routes the console's paths to cfg.Console, and all others to next.
func withConsole(cfg Config, next http.Handler) http.Handler {
	console := cfg.Console
	if console == nil {
		return next
	}
	if cfg.GuardConsole {
		console = requireCredentials(cfg, console)
	}
	return http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if path := r.URL.Path; path == "/" || path == "/console" || strings.HasPrefix(path, "/console/") {
			console.ServeHTTP(w, r)
		} else {
			next.ServeHTTP(w, r)
		}
	})
}

type loopbackKey struct{}

func contextWithLoopbackFlag(l net.Listener) context.Context {
	tcp, ok := l.Addr().(*net.TCPAddr)
	return context.WithValue(context.Background(), loopbackKey{}, ok && tcp.IP.IsLoopback())
}

// ArrivedOnLoopback reports whether a request came through an address that is bound to loopback only.
func ArrivedOnLoopback(r *http.Request) bool { return r.Context().Value(loopbackKey{}) == true }
