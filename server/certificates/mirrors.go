package certificates

import (
	"maps"
	"sync"

	"strandline/broker/security/clientauth"
	"strandline/broker/security/sasl"
	"strandline/internal/keystore"
	"strandline/metadata/request"
	"strandline/schema/registryclient"
)

// mirrorCache keeps the certificates of each mirror until its properties change, because parsing keys is costly.
type mirrorCache struct {
	mu     sync.Mutex
	byName map[string]parsedMirror
}

type parsedMirror struct {
	properties   map[string]string
	certificates []keystore.Certificate
}

// update returns the given mirrors by name, and forgets all others. The result never changes.
func (c *mirrorCache) update(mirrors []request.Mirror) map[string]parsedMirror {
	c.mu.Lock()
	defer c.mu.Unlock()
	next := map[string]parsedMirror{}
	for _, m := range mirrors {
		parsed := c.byName[m.Name]
		if !maps.Equal(parsed.properties, m.Properties) {
			parsed = parsedMirror{m.Properties, mirrorCertificates(m.Properties)}
		}
		next[m.Name] = parsed
	}
	c.byName = next
	return next
}

// mirrorCertificates returns the certificates for a mirror's source, schema registry and OAuth provider.
// It skips settings that cannot be used, because the mirror itself reports them.
func mirrorCertificates(properties map[string]string) (all []keystore.Certificate) {
	if clientauth.CheckInline(properties) != nil {
		return nil
	}
	add := func(store *keystore.Store, err error) {
		if err == nil && store != nil {
			all = append(all, store.Certificates()...)
		}
	}
	if values, err := clientauth.ToJavaKeyNames(properties); err == nil {
		add(clientauth.OpenKeyStore(values))
	}
	if module, err := clientauth.LoginModule(properties); err == nil {
		add(sasl.OpenProviderStore(module))
	}
	add(registryclient.OpenKeyStore(properties))
	return all
}
