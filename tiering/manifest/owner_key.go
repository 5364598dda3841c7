package manifest

import "fmt"

// OwnerKey is the key of the owner object that Check has found, or of the first
// one before that. The object is small and never changes.
func (o *Ownership) OwnerKey() string {
	o.mu.Lock()
	defer o.mu.Unlock()
	return o.cfg.Store.Location().Key(ownerFolder, fmt.Sprintf("%020d", max(1, o.owner.Generation)))
}
