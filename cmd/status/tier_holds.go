package status

import (
	"context"
	"fmt"

	"strandline/metadata/access"
	"strandline/metadata/cluster"
	"strandline/metadata/image"
)

// holdWarnings says what a recovery still waits for.
func holdWarnings(img *image.Image) (warnings []string) {
	if offline := img.Held(cluster.HoldOffline); len(offline) > 0 || img.Recovering() {
		warnings = append(warnings, fmt.Sprintf("a recovery has not finished (offline topics: %d); follow or continue it with `strandline tier recover --execute`", len(offline)))
	}
	if paused := img.Held(cluster.HoldDeletion); len(paused) > 0 {
		warnings = append(warnings, fmt.Sprintf("retention, compaction and deletion are paused since a recovery (topics: %d, such as %s); run `strandline tier resume`", len(paused), paused[0]))
	}
	return warnings
}

// recoveryPlan may name any topic that the store has.
func (r *Reporter) recoveryPlan(ctx context.Context, q Query) (any, error) {
	if q.hides(access.Wildcard) && !q.caller.May(access.Alter, access.Cluster, access.ClusterName) {
		return nil, fmt.Errorf("%w: %s needs Describe on all topics, or Alter on the cluster", errDenied, q.caller.Principal)
	}
	return r.Parts.PlanRecovery(ctx, q.url.Query())
}
