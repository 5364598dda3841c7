package node

import "errors"

// CloseWhole closes a failed node whose stores still work. Close would leave their
// goroutines running, which a synctest bubble does not allow.
func (n *Node) CloseWhole() {
	n.closeOnce.Do(func() {
		n.Detach()
		n.live.cancel()
		n.closeMembers()
		n.loop.close()
		n.closeErr = errors.Join(n.closeStores(), n.dir.lock.Close())
		n.live.wg.Wait()
	})
}
