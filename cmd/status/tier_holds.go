package status

import (
	"fmt"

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
