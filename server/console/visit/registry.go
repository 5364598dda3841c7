package visit

import (
	"net/http"
	"sync/atomic"

	"github.com/twmb/franz-go/pkg/sr"

	"strandline/admin/client"
	"strandline/admin/output"
)

// ExternalRegistry is the schema registry at console.schema.registry.url. All console users share its login and
// connections.
type ExternalRegistry struct {
	settings map[string]string
	opened   atomic.Pointer[sr.Client]
}

// NewExternalRegistry returns a registry configured by Confluent-style client properties, or nil if settings is empty.
// Key stores are loaded on first use, and again on the next use if loading failed.
func NewExternalRegistry(settings map[string]string) *ExternalRegistry {
	if len(settings) == 0 {
		return nil
	}
	return &ExternalRegistry{settings: settings}
}

// Registry returns a client of the external schema registry if one is set. Otherwise the client
// uses the cluster's own registry, as the logged-in user.
func Registry(r *http.Request) (*sr.Client, error) {
	other := FromRequest(r).OtherRegistry
	if other == nil {
		return Client(r).Registry()
	}
	if other.opened.Load() == nil {
		opened, err := client.RegistryFromSettings(other.settings, Timeout)
		if err != nil {
			return nil, err
		}
		other.opened.CompareAndSwap(nil, opened)
	}
	return other.opened.Load(), nil
}

// RegistryCommand is like Command, but adds the --schema-registry flag if an external registry is configured.
func (v Visit) RegistryCommand(args string) string {
	if v.OtherRegistry != nil {
		args += " --schema-registry " + output.ShellQuote(v.OtherRegistry.settings["schema.registry.url"])
	}
	return v.Command(args)
}
