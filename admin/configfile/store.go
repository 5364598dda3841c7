package configfile

import (
	"strings"

	"strandline/metadata/config"
)

// ParseStore returns the object store of a server's configuration, for a command that talks only to the store.
// It ignores the server's other keys, which need not be complete: in a container, the variables are always
// there, but the command may be given only one of the files. An unknown key is still an error.
func ParseStore(s Sources) (config.Store, error) {
	l, err := s.load()
	if err != nil {
		return config.Store{}, err
	}
	flat := map[string]string{}
	for key, p := range l.set {
		if !isServersOwn(key) {
			flat[key] = p.Value
		}
	}
	if err := ExpandPlaceholders(flat, s.Environ); err != nil {
		return config.Store{}, addSourceToErrors(err, l.set)
	}
	b, _, err := config.ParseBroker(flat)
	return b.Store, addSourceToErrors(err, l.set)
}

// isServersOwn reports whether key is a valid key that has no bearing on the store.
func isServersOwn(key string) bool {
	switch {
	case strings.HasPrefix(key, "remote.store."), strings.HasPrefix(key, providersKey):
		return false
	case key == "log.dirs", key == "log.dir": // a directory must not lie in these to be a store
		return false
	}
	_, known := config.BrokerKey(key)
	return known || strings.HasPrefix(key, "listener.name.")
}
