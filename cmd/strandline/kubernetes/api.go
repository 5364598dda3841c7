package kubernetes

import (
	"bytes"
	"cmp"
	"context"
	"crypto/rand"
	"crypto/tls"
	"crypto/x509"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"net"
	"net/http"
	"os"
	"time"
)

const (
	serviceAccountDir = "/var/run/secrets/kubernetes.io/serviceaccount/"
	responseBytesMax  = 32 << 20
)

// apiError is a refusal by the API server.
type apiError struct {
	status int
	text   string
}

func (e *apiError) Error() string { return e.text }

// getObject reads an object of the core API.
func getObject(ctx context.Context, path string) (o object, err error) {
	err = call(ctx, http.MethodGet, "/api/v1/"+path, "", nil, &o)
	return o, err
}

// find returns nil if the object does not exist.
func find[T any](ctx context.Context, path string) (*T, error) {
	found := new(T)
	err := call(ctx, http.MethodGet, path, "", nil, found)
	if refusal, ok := errors.AsType[*apiError](err); ok && refusal.status == http.StatusNotFound {
		return nil, nil
	}
	return found, err
}

// metadata has the fields that the hook reads or writes in every object.
type metadata struct {
	Name            string            `json:"name"`
	ResourceVersion string            `json:"resourceVersion,omitempty"`
	Labels          map[string]string `json:"labels,omitempty"`
}

// store writes a Secret or a ConfigMap. With a ResourceVersion it changes that version, and keeps what others have added.
// Without one it creates the object. It fails if another writer came first.
func store(ctx context.Context, path, kind string, meta metadata, data any) error {
	body, err := json.Marshal(map[string]any{"apiVersion": "v1", "kind": kind, "metadata": meta, "data": data})
	if err != nil {
		return err
	}
	if meta.ResourceVersion != "" {
		return call(ctx, http.MethodPatch, path, "application/merge-patch+json", body, &struct{}{})
	}
	// A Role can limit a server-side apply to certain names, but not a POST. An apply fails where it would change the
	// values of another manager, so a new manager overwrites nothing.
	path += "?fieldManager=strandline-" + rand.Text()[:8]
	return call(ctx, http.MethodPatch, path, "application/apply-patch+yaml", body, &struct{}{})
}

// call sends a request with the pod's service account, and decodes the response.
func call(ctx context.Context, method, path, contentType string, body []byte, into any) error {
	token, tokenErr := os.ReadFile(serviceAccountDir + "token")
	authority, authorityErr := os.ReadFile(serviceAccountDir + "ca.crt")
	server := net.JoinHostPort(os.Getenv("KUBERNETES_SERVICE_HOST"), os.Getenv("KUBERNETES_SERVICE_PORT"))
	req, err := http.NewRequestWithContext(ctx, method, "https://"+server+path, bytes.NewReader(body))
	if err = cmp.Or(tokenErr, authorityErr, err); err != nil {
		return err
	}
	req.Header.Set("Authorization", "Bearer "+string(token))
	if contentType != "" {
		req.Header.Set("Content-Type", contentType)
	}
	roots := x509.NewCertPool()
	roots.AppendCertsFromPEM(authority)
	api := http.Client{
		Timeout:   10 * time.Second,
		Transport: &http.Transport{TLSClientConfig: &tls.Config{RootCAs: roots}, DisableKeepAlives: true},
	}
	resp, err := api.Do(req)
	if err != nil {
		return err
	}
	defer resp.Body.Close()
	response := json.NewDecoder(io.LimitReader(resp.Body, responseBytesMax))
	if resp.StatusCode != http.StatusOK && resp.StatusCode != http.StatusCreated {
		var failure struct{ Message string }
		_ = response.Decode(&failure)
		text := fmt.Sprintf("%s %s: %s", method, req.URL.Path, cmp.Or(failure.Message, resp.Status))
		return &apiError{resp.StatusCode, text}
	}
	return response.Decode(into)
}
