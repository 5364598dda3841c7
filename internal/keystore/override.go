package keystore

import (
	"fmt"
	"slices"
	"time"
)

// CheckOverride reports whether a listener may change to other stores at run time. As in Kafka,
// the new certificate must keep the subject and the names, unless the settings allow more.
func (s *Set) CheckOverride(listener string, settings Settings) error {
	store := s.stores[listener]
	m, err := loadStores(settings, nil)
	if err != nil {
		return err
	}
	old := store.current.Load()
	was, is := old.pair.Leaf, m.pair.Leaf
	if !settings.AllowDNChanges && Subject(was) != Subject(is) {
		return fmt.Errorf("the new certificate's subject %q is not %q: keep it, or set ssl.allow.dn.changes=true",
			Subject(is), Subject(was))
	}
	for _, name := range certHosts(was) {
		if !settings.AllowSANChanges && !slices.Contains(certHosts(is), name) {
			return fmt.Errorf("the new certificate lacks the name %s: keep it, or set ssl.allow.san.changes=true", name)
		}
	}
	return m.checkRenewal(old, store.dials.Load(), time.Now())
}

// Override makes a listener use other stores, and poll their files from now on.
func (s *Set) Override(listener string, settings Settings) error {
	store := s.stores[listener]
	store.replacing.Lock()
	defer store.replacing.Unlock()
	m, err := loadStores(settings, nil)
	if err != nil {
		return err
	}
	store.current.Store(m)
	s.reportLoaded(listener)
	return nil
}
