package recovery

import (
	"fmt"
	"slices"

	"strandline/internal/cluster"
	"strandline/metadata/image"
)

// runningReplicas counts the replicas of a partition whose brokers are active.
func runningReplicas(img *image.Image, p *image.Partition) (count int) {
	for _, id := range p.Replicas {
		if b, registered := img.Broker(id); registered && b.Active() {
			count++
		}
	}
	return count
}

// checkCoordinatorsCanCommit refuses groups whose offsets cannot be written until further brokers start. Retries would
// only stall the recovery. A running replica that is still catching up is worth the wait, so the ISR does not count.
func checkCoordinatorsCanCommit(img *image.Image, progress groupProgress) error {
	t, exists := img.Topic(cluster.OffsetsTopic)
	if !exists {
		return nil
	}
	blocked := slices.DeleteFunc(progress.ids(), func(id string) bool {
		p := t.Partitions[cluster.CoordinatorPartition(id, int32(len(t.Partitions)))]
		return runningReplicas(img, p) >= int(p.MinISR)
	})
	if len(blocked) == 0 {
		return nil
	}
	slices.Sort(blocked)
	return fmt.Errorf("the offsets of these groups cannot be written, because too few replicas of %[1]s run: %[2]s. "+
		"Start the missing brokers or their replacements, or run `strandline topic alter %[1]s --config min.insync.replicas=1` for now. "+
		"Then run this command again", cluster.OffsetsTopic, listNames(slices.Compact(blocked)))
}
