package httpauth

import (
	"net/http"
	"strings"

	"strandline/metadata/config"
	"strandline/server/admin"
)

// setSecurityHeaders sets the browser security headers that every response carries.
func setSecurityHeaders(h http.Header) {
	h.Set("Content-Security-Policy",
		"default-src 'none'; script-src 'self'; style-src 'self'; img-src 'self'; connect-src 'self'; "+
			"form-action 'self'; base-uri 'none'; frame-ancestors 'none'")
	h.Set("X-Frame-Options", "DENY")
	h.Set("X-Content-Type-Options", "nosniff")
	h.Set("Cross-Origin-Opener-Policy", "same-origin")
	h.Set("Cross-Origin-Resource-Policy", "same-origin")
	h.Set("Referrer-Policy", "same-origin") // with no-referrer, a form's Origin would be null
	h.Set("Cache-Control", "no-store")
}

var crossOrigin http.CrossOriginProtection

// refusalReason returns why a request is refused whatever its credentials, or "".
func (h *Handler) refusalReason(r *http.Request) (status int, why string) {
	auto := h.cfg.Broker.Console.Enable == config.ConsoleAuto
	switch {
	case h.policy.off != "":
		return consoleOffResponse(h.policy.off)
	case auto && !admin.ArrivedOnLoopback(r):
		return consoleOffResponse(notOnLoopbackReason)
	case auto && r.Header.Get("Forwarded")+r.Header.Get("X-Forwarded-For") != "":
		return consoleOffResponse("this request came through a proxy; set console.enable=true to serve those")
	case !h.policy.hosts.Match(r.Host):
		return http.StatusForbidden,
			"The console does not know this host name. Open it by its IP address, or add the name to console.hosts."
	case crossOrigin.Check(r) != nil || isCrossOriginEmbed(r):
		return http.StatusForbidden, "The console refuses requests from the pages of another origin."
	case h.policy.secured && crossesNetworkInClear(r):
		return http.StatusForbidden,
			"A login needs HTTPS or loopback. Open an https address of admin.listeners, or a tunnel to this port."
	case !isReadRequest(r) && r.Method != http.MethodPost:
		return http.StatusMethodNotAllowed, "The console takes only GET and POST."
	}
	return 0, ""
}

// crossesNetworkInClear reports whether other machines could have read the request, and so a password in it.
func crossesNetworkInClear(r *http.Request) bool {
	return r.TLS == nil && !remoteAddr(r).Addr().IsLoopback()
}

func consoleOffResponse(why string) (int, string) {
	return http.StatusNotFound, "The console is off: " + why + "."
}

// isCrossOriginEmbed reports whether r is a cross-origin request other than a link navigation. The foreign page could
// not read the response, but it could measure its timing.
func isCrossOriginEmbed(r *http.Request) bool {
	site := r.Header.Get("Sec-Fetch-Site")
	return (site == "cross-site" || site == "same-site") && r.Header.Get("Sec-Fetch-Dest") != "document"
}

// browserUsesHTTPS reports whether the browser's own connection has TLS, which a proxy may have ended. In a chain of
// proxies, the first value is the browser's. Any client can send the header, so it must not decide who is admitted.
func browserUsesHTTPS(r *http.Request) bool {
	first, _, _ := strings.Cut(r.Header.Get("X-Forwarded-Proto"), ",")
	return r.TLS != nil || strings.EqualFold(strings.TrimSpace(first), "https")
}
