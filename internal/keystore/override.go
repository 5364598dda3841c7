package keystore

import (
	"fmt"
	"slices"
	"time"
)

// Check reports whether a listener may change to other stores at run time. As in Kafka,
// the new certificate must keep the subject and the names, unless the settings allow more.
func (s *Set) Check(listener string, settings Settings) error {
	store := s.stores[listener]
	m, err := load(settings, nil)
	if err != nil {
		return err
	}
	old := store.current.Load()
	was, is := old.pair.Leaf, m.pair.Leaf
	if !settings.AllowDNChanges && Subject(was) != Subject(is) {
		return fmt.Errorf("the new certificate's subject %q is not %q: keep it, or set ssl.allow.dn.changes=true", Subject(is), Subject(was))
	}
	for _, name := range names(was) {
		if !settings.AllowSANChanges && !slices.Contains(names(is), name) {
			return fmt.Errorf("the new certificate lacks the name %s: keep it, or set ssl.allow.san.changes=true", name)
		}
	}
	return m.mayReplace(old, store.dials.Load(), time.Now())
}

// Use makes a listener use other stores, and poll their files from now on.
func (s *Set) Use(listener string, settings Settings) error {
	store := s.stores[listener]
	store.replacing.Lock()
	defer store.replacing.Unlock()
	m, err := load(settings, nil)
	if err != nil {
		return err
	}
	store.current.Store(m)
	s.loaded(listener)
	return nil
}
