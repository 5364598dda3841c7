package status

import (
	"context"
	"fmt"
	"slices"

	"strandline/internal/cluster"
	"strandline/metadata/access"
	"strandline/metadata/config"
	"strandline/metadata/image"
	"strandline/tiering/restoreddisks"
)

// recoveryWarnings describes what an unfinished recovery from the object store is waiting for.
func recoveryWarnings(
	img *image.Image, broker *config.Broker, isTopicHidden func(topic string) bool,
) (warnings []string) {
	if offline := img.TopicsWithHold(cluster.HoldOffline); len(offline) > 0 && img.AttachedLocation() != "" {
		warnings = append(warnings,
			fmt.Sprintf(
				"an attachment has not finished (offline topics: %d); follow or continue it with the same `strandline tier attach --execute`",
				len(offline),
			))
	} else if len(offline) > 0 || img.Recovering() {
		warnings = append(warnings,
			fmt.Sprintf(
				"a recovery has not finished (offline topics: %d); follow or continue it with `strandline tier recover --execute`",
				len(offline),
			))
	}
	if img.IsPartlyRecovered() {
		warnings = append(
			warnings,
			"only chosen topics of the lost cluster are recovered; `strandline tier recover` plans the rest, and --leave-rest gives it up",
		)
	}
	if img.RestoreAwaitsResume() {
		return append(warnings, restoreddisks.DeletionHold(img, broker).String())
	}
	if paused, example := img.TopicsWithHold(cluster.HoldDeletion), ""; len(paused) > 0 {
		if at := slices.IndexFunc(paused, func(topic string) bool { return !isTopicHidden(topic) }); at >= 0 {
			example = ", such as " + paused[at]
		}
		warnings = append(warnings,
			fmt.Sprintf(
				"retention, compaction and deletion are paused since a recovery (topics: %d%s); run `strandline tier resume`",
				len(paused), example))
	}
	return warnings
}

// recoveryPlan reports what `tier recover` would restore. It reads the whole object store, so the caller needs rights
// to all of it. A Deny ACL may still hide individual topics.
func (r *Reporter) recoveryPlan(ctx context.Context, q Query) (any, error) {
	return planFromStore(ctx, q, r.Parts.PlanRecovery)
}

func planFromStore(ctx context.Context, q Query, plan Action) (any, error) {
	if q.hidesTopic(access.Wildcard) && !q.caller.May(access.Alter, access.Cluster, access.ClusterName) {
		return nil, fmt.Errorf("%w: %s needs Describe on all topics, or Alter on the cluster",
			errDenied, q.caller.Principal)
	}
	progress, err := plan(ctx, q.url.Query())
	return redact(q.filter, progress), err
}
