package node

import (
	"fmt"
	"strings"

	"strandline/internal/peer"
	"strandline/metadata/image"
)

// previousMinor is the minor version of the previous release, the oldest that may run beside this one (D12).
const previousMinor = 17

// isOldVersion reports whether a version is of a release before the previous one. A development build, such as
// 0.17.0-dev+COMMIT, counts as the release that it leads up to. Whoever builds a binary may give it any version, so one
// that has no number passes, and so does this node's own.
func isOldVersion(version, own string) bool {
	var major, minor int
	_, err := fmt.Sscanf(strings.TrimPrefix(version, "v"), "%d.%d", &major, &minor)
	return err == nil && version != own && major == 0 && minor < previousMinor
}

// checkRelease returns a *ConfigError if another process is too old to run beside this one. Give it only what a process
// says of itself. A stored registration would refuse an upgrade with all nodes stopped.
func checkRelease(self, other *nodeInfo) error {
	// The level tells of the first releases, which have no number.
	if !isOldVersion(other.Node.Version, self.Node.Version) && other.Node.MaxLevel >= image.BaseLevel {
		return nil
	}
	return configErrorf(
		"node %d runs version %s, and node %d runs %s, which cannot run beside a release before 0.%d: "+
			"upgrade every node to 0.%[5]d first, or stop all nodes and start each with %[4]s (docs/upgrading.md)",
		other.Node.ID, other.Node.Version, self.Node.ID, self.Node.Version, previousMinor)
}

// runsOldRelease reports whether the greeting of a connection names a version that is too old.
func (n *Node) runsOldRelease(other peer.Identity) bool {
	return isOldVersion(other.Version, n.cfg.Mesh.Self().Version)
}
