package configfile

import (
	"slices"
	"strings"

	"strandline/metadata/config"
)

const storePrefix = "remote.store."

// ParseStore returns the object store of a server's configuration, for a command that talks only to the store.
// It ignores the server's other keys, which need not be complete: in a container, the variables are always
// there, but the command may be given only one of the files. An unknown key is still an error.
// The warnings are those about the store's keys.
func ParseStore(s Sources) (config.Store, []config.Warning, error) {
	l, err := s.load()
	if err != nil {
		return config.Store{}, nil, err
	}
	flat := map[string]string{}
	for key, p := range l.set {
		if !isServersOwn(key) {
			flat[key] = p.Value
		}
	}
	if attached, ok := l.set[config.AttachURLKey]; ok && flat[storeKey] == "" { // it takes that key's place
		flat[config.AttachURLKey] = attached.Value
	}
	if err := ExpandPlaceholders(flat, s.Environ); err != nil {
		return config.Store{}, nil, addSourceToErrors(err, l.set)
	}
	b, warnings, err := config.ParseBroker(flat)
	warnings = slices.DeleteFunc(append(warnings, l.warnings...), func(w config.Warning) bool {
		return !strings.HasPrefix(w.Key, storePrefix)
	})
	return b.Store, warnings, addSourceToErrors(err, l.set)
}

// isServersOwn reports whether key is a valid key that has no bearing on the store.
func isServersOwn(key string) bool {
	switch {
	case strings.HasPrefix(key, storePrefix), strings.HasPrefix(key, providersKey):
		return false
	case key == "log.dirs", key == "log.dir": // a directory must not lie in these to be a store
		return false
	}
	_, known := config.BrokerKey(key)
	return known || strings.HasPrefix(key, "listener.name.")
}
