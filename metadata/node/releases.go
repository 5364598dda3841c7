package node

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"strings"

	"strandline/internal/peer"
	"strandline/metadata/command"
	"strandline/metadata/config"
	"strandline/metadata/image"
	"strandline/metadata/request"
)

// previousMinor is the minor version of the previous release, the oldest that may run beside this one (D12).
const previousMinor = 15

// isOldVersion reports whether a version is of a release before the previous one. A development build, such as
// 0.15.0-dev+COMMIT, counts as the release that it leads up to. Whoever builds a binary may give it any version, so one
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

// requestBaseLevel raises the cluster to image.BaseLevel under a controller of release 0.15, which does so only on
// request. The image must be up to date.
func (n *Node) requestBaseLevel(ctx context.Context) error {
	requests, err := baseLevelRequests(n.Image())
	if err != nil {
		return err
	}
	for _, req := range requests {
		result, err := n.Submit(ctx, req)
		outcomes, _ := result.(request.Outcomes)
		if err = cmp.Or(err, errors.Join(outcomes.Errs...)); err != nil {
			return fmt.Errorf("raising %s to level %d: %w", image.VersionFeature, image.BaseLevel, err)
		}
	}
	return nil
}

// baseLevelRequests returns the requests that do the work of image.Image.BaseLevelRecords, in order.
func baseLevelRequests(img *image.Image) (requests []request.Request, _ error) {
	if img.Level() >= image.BaseLevel {
		return nil, nil
	}
	// A controller of 0.15 would refuse, because it judges even a stopped node by its registration.
	for _, old := range img.Nodes() {
		if old.MaxLevel != 0 && old.MaxLevel < image.BaseLevel {
			return nil, configErrorf(
				"this release needs level %d of %s, but node %d last ran version %s: upgrade that node to 0.%d first, "+
					"or remove it with `strandline cluster forget` if it is gone for good",
				image.BaseLevel, image.VersionFeature, old.ID, command.ReleaseOf(old.MaxLevel), previousMinor)
		}
	}
	if img.HasLeftoverRecoveryWindow() {
		requests = append(requests, request.AlterConfigs{Resources: []request.AlterConfig{{
			Kind: request.BrokerResource,
			Ops:  []request.ConfigOp{{Key: config.RecoveryWindowKey, Op: request.ConfigDelete}},
		}}})
	}
	raise := request.FeatureUpdate{Name: image.VersionFeature, Level: image.BaseLevel, Type: request.FeatureUpgrade}
	return append(requests, request.UpdateFeatures{Updates: []request.FeatureUpdate{raise}}), nil
}
