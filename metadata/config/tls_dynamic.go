package config

import (
	"maps"
	"path/filepath"
	"slices"
	"strings"

	"strandline/internal/keystore"
)

// ListenerOfKeyStoreKey returns the TLS listener whose key or trust store a prefixed key sets.
// These are the only ssl.* keys that take effect at run time.
func (b *Broker) ListenerOfKeyStoreKey(key string) (listener string, ok bool) {
	for _, l := range b.Listeners {
		base, prefixed := strings.CutPrefix(key, listenerKeyPrefix(l.Name))
		if prefixed && b.UsesTLS(l.Name) && strings.HasPrefix(base, "ssl.") &&
			brokerTable.byName[base].Dynamic == PerListener {
			return l.Name, true
		}
	}
	return "", false
}

// OverriddenTLS returns a listener's TLS settings with dynamic key and trust store overrides applied. A new store file
// must be in or below the directory of a statically configured store, so that clients cannot make the broker open
// arbitrary files.
func (b *Broker) OverriddenTLS(listener string, overrides map[string]string) (keystore.Settings, error) {
	v := values{}
	maps.Copy(v, b.Static)
	for _, key := range slices.Sorted(maps.Keys(overrides)) {
		if of, _ := b.ListenerOfKeyStoreKey(key); of != listener {
			continue
		}
		v[key] = strings.TrimSpace(overrides[key])
		if strings.HasSuffix(key, ".location") && v[key] != "" && !b.isInKeyStoreDir(v[key]) {
			return keystore.Settings{}, keyErr(key,
				"%s must name a file in the directory of a key or trust store of the server configuration, or below it", key)
		}
	}
	return listenerTLS(b, v, listener)
}

func (b *Broker) isInKeyStoreDir(file string) bool {
	for _, t := range b.TLS {
		for _, static := range []string{t.KeyStore.Location, t.TrustStore.Location} {
			dir, _ := filepath.Abs(filepath.Dir(static))
			path, _ := filepath.Abs(file)
			if rel, err := filepath.Rel(dir, path); static != "" && err == nil && filepath.IsLocal(rel) &&
				!strings.Contains(file, "..") {
				return true
			}
		}
	}
	return false
}
