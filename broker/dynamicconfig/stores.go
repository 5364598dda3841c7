package dynamicconfig

import (
	"encoding/json"
	"errors"
	"fmt"
	"maps"
	"os"
	"path"
	"slices"
	"strconv"
	"sync"

	"strandline/internal/disk"
	"strandline/internal/keystore"
	"strandline/metadata/config"
	"strandline/metadata/request"
)

// tlsOverridesFile names the JSON file in metadata.log.dir that holds the active TLS key and trust store overrides.
const tlsOverridesFile = "tls-overrides.json"

// TLSStores applies the changes to TLS key stores and trust stores that clients send to this broker with AlterConfigs.
//
// It never reads these settings from the cluster metadata, because any client could have written them there before the
// cluster was secured. Instead it saves the changes that it has verified in a local file. A nil Stores has no
// overrides.
type TLSStores struct {
	broker *config.Broker
	keys   *keystore.Set
	fs     disk.FS

	mu     sync.Mutex
	active map[string]string
}

// OpenTLSStores applies the overrides that were in effect when the broker stopped.
func OpenTLSStores(b *config.Broker, keys *keystore.Set, fs disk.FS) (*TLSStores, error) {
	if keys == nil {
		return nil, nil
	}
	s := &TLSStores{broker: b, keys: keys, fs: fs, active: map[string]string{}}
	data, err := disk.ReadFile(fs, s.file())
	if errors.Is(err, os.ErrNotExist) {
		return s, nil
	}
	if err == nil && json.Unmarshal(data, &s.active) != nil {
		err = errors.New("it is damaged")
	}
	for _, listener := range s.affectedTLSListeners(slices.Collect(maps.Keys(s.active))) {
		err = errors.Join(err, s.withListenerSettings(listener, s.active, keys.Override))
	}
	if err != nil {
		return nil, fmt.Errorf(
			"%s holds key or trust stores that were set at run time; delete it to return to the server configuration: %w",
			s.file(), err)
	}
	return s, nil
}

func (s *TLSStores) file() string { return path.Join(s.broker.MetadataLogDir, tlsOverridesFile) }

// Check verifies that the TLS key and trust stores in a config change can be loaded, without activating them.
func (s *TLSStores) Check(c request.AlterConfig) error { return s.checkOrApplyChange(c, false) }

// Apply activates the TLS key and trust stores of a committed config change. Setting the same location again reloads
// the file.
func (s *TLSStores) Apply(c request.AlterConfig) error { return s.checkOrApplyChange(c, true) }

func (s *TLSStores) checkOrApplyChange(c request.AlterConfig, apply bool) error {
	if s == nil || c.Kind != request.BrokerResource {
		return nil
	}
	if id, err := strconv.Atoi(c.Name); err != nil || id != int(s.broker.NodeID) {
		return nil // the cluster's default has no stores
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	next, touched := map[string]string{}, []string(nil)
	if c.Replace {
		touched = slices.Collect(maps.Keys(s.active))
	} else {
		maps.Copy(next, s.active)
	}
	for _, op := range c.Ops {
		if _, ok := s.broker.ListenerOfKeyStoreKey(op.Key); ok {
			touched = append(touched, op.Key)
			delete(next, op.Key)
			if op.Op == request.ConfigSet {
				next[op.Key] = op.Value
			}
		}
	}
	listeners := s.affectedTLSListeners(touched)
	for _, listener := range listeners {
		if err := s.withListenerSettings(listener, next, s.keys.CheckOverride); err != nil {
			return err
		}
	}
	if !apply || len(listeners) == 0 {
		return nil
	}
	data, _ := json.Marshal(next) // a map of strings always encodes
	err := disk.WriteFileAtomic(s.fs, s.file(), data)
	if err != nil {
		return err
	}
	s.active = next
	for _, listener := range listeners {
		err = errors.Join(err, s.withListenerSettings(listener, next, s.keys.Override))
	}
	return err
}

// withListenerSettings calls f with the listener's TLS settings after applying the overrides to them.
func (s *TLSStores) withListenerSettings(
	listener string, overrides map[string]string, f func(string, keystore.Settings) error,
) error {
	settings, err := s.broker.OverriddenTLS(listener, overrides)
	if err != nil {
		return err
	}
	return f(listener, settings)
}

// affectedTLSListeners returns the TLS listeners that the key store settings apply to.
func (s *TLSStores) affectedTLSListeners(keys []string) (names []string) {
	for _, key := range keys {
		if name, ok := s.broker.ListenerOfKeyStoreKey(key); ok && !slices.Contains(names, name) {
			names = append(names, name)
		}
	}
	return names
}

// unappliedOverrides returns the stored config overrides, minus the TLS store settings already in effect. If
// afterStartup is set, it omits all TLS store settings, because a change reaches the metadata just before Apply
// activates it.
func (s *TLSStores) unappliedOverrides(stored map[string]string, afterStartup bool) map[string]string {
	if s == nil {
		return stored
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	stored = maps.Clone(stored)
	maps.DeleteFunc(stored, func(key, _ string) bool {
		_, active := s.active[key]
		_, store := s.broker.ListenerOfKeyStoreKey(key)
		return store && (active || afterStartup)
	})
	return stored
}
