package warehouse

import (
	"cmp"
	"context"
	"crypto/tls"
	"maps"
	"net/http"
	"net/url"
	"strings"
	"sync/atomic"

	"github.com/apache/iceberg-go/catalog/rest"

	"strandline/table/rules"
)

// delegationHeader asks a catalog for credentials to the store. The library sends it by default,
// and Polaris answers 400 if it has none to give.
const delegationHeader = "X-Iceberg-Access-Delegation"

// connect creates the REST client. It passes what the first request needs as options, since the library reads
// properties later.
func (r *restCatalog) connect(ctx context.Context) (err error) {
	p := maps.Clone(r.properties)
	p["snapshot-loading-mode"] = "all"
	delete(p, "uri") // this uri would override the one in the catalog's defaults
	options := []rest.Option{
		rest.WithAdditionalProps(p), rest.WithHeaders(map[string]string{delegationHeader: ""}),
		rest.WithWarehouseLocation(p["warehouse"]),
		rest.WithOAuthToken(p["token"]), rest.WithCredential(p["credential"]), rest.WithScope(p["scope"]),
		rest.WithAudience(p["audience"]), rest.WithResource(p["resource"]),
		rest.WithTLSConfig(&tls.Config{InsecureSkipVerify: strings.EqualFold(p["rest.tls.skip-verify"], "true")}),
		rest.WithTransportFactory(func(config *tls.Config) (http.RoundTripper, func()) {
			inner := &http.Transport{Proxy: http.ProxyFromEnvironment, TLSClientConfig: config}
			return transport{inner, &r.refused}, inner.CloseIdleConnections
		}),
	}
	maps.DeleteFunc(p, func(_, value string) bool { return value == "" })
	if strings.EqualFold(p["rest.sigv4-enabled"], "true") {
		options = append(options, rest.WithSigV4RegionSvc(p["rest.signing-region"], p["rest.signing-name"]))
	}
	if text := cmp.Or(p["oauth2-server-uri"], p["rest.authorization-url"]); text != "" {
		server, err := url.Parse(text)
		if err != nil || server.Host == "" {
			return rules.Stopf("want oauth2-server-uri=https://HOST/PATH in the --catalog file")
		}
		options = append(options, rest.WithAuthURI(server))
	}
	r.client, err = rest.NewCatalog(ctx, DefaultNamespace, r.properties["uri"], options...)
	return err
}

// transport records whether the catalog's latest response was HTTP 400. The Iceberg library's error reveals the status
// only if the response body is in Iceberg's format.
type transport struct {
	http.RoundTripper
	refused *atomic.Bool
}

func (t transport) RoundTrip(req *http.Request) (*http.Response, error) {
	// Drop the empty delegation header, unless an AWS signature covers it.
	if req.Header.Get(delegationHeader) == "" && req.Header.Get("X-Amz-Date") == "" {
		req = req.Clone(req.Context())
		req.Header.Del(delegationHeader)
	}
	resp, err := t.RoundTripper.RoundTrip(req)
	t.refused.Store(err == nil && resp.StatusCode == http.StatusBadRequest)
	return resp, err
}
