package status

import (
	"context"
	"fmt"
	"maps"
	"slices"
	"strings"

	"strandline/admin/report"
	"strandline/internal/cluster"
	"strandline/internal/peer"
	"strandline/metadata/image"
	"strandline/metadata/request"
)

// movesBlockedByObjectStore reports the brokers whose new replicas wait for an object store that is unavailable
// to them. The controller does not know of such outages, so the target brokers are asked directly.
func (r *Reporter) movesBlockedByObjectStore(
	ctx context.Context, img *image.Image, moving []request.Move,
) []request.Wait {
	probes, remoteEnds := map[cluster.BrokerID][]cluster.TopicPartition{}, map[cluster.TopicPartition]cluster.Offset{}
	for _, move := range moving {
		t, p, ok := img.Partition(move.Partition)
		if !ok {
			continue
		}
		remoteEnds[move.Partition] = r.tierStatusFromCatalog(t, move.Partition.Partition).RemoteEndOffset
		for _, id := range p.Adding {
			if remoteEnds[move.Partition] > 0 && !slices.Contains(p.ISR, id) {
				probes[id] = append(probes[id], move.Partition)
			}
		}
	}
	receivers := slices.Sorted(maps.Keys(probes))
	answers := make([]report.ProbeResult, len(receivers))
	peer.AskAll(slices.All(receivers), func(i int, id cluster.BrokerID) {
		probe := report.ProbeRequest{Partitions: probes[id]}
		// Ignore errors: the controller already reports brokers that are down.
		answers[i], _ = askAnyNode(ctx, r, img, id, report.ProbeMethod, r.serveProbe, probe)
	})
	var cutOff []string
	for i, id := range receivers {
		for n, c := range answers[i].Copies {
			// A new replica that has begun to fetch needs only its leader, not the store.
			if answers[i].StoreError != "" && c.LastEpoch < 0 && c.EndOffset < remoteEnds[probes[id][n]] {
				cutOff = append(cutOff, fmt.Sprint(id))
				break
			}
		}
	}
	if len(cutOff) == 0 {
		return nil
	}
	return []request.Wait{{
		Cause:  waitingForObjectStore,
		Broker: cluster.NoBroker,
		Message: fmt.Sprintf(
			"Broker %s cannot use the object store; `strandline tier status` shows the error. "+
				"A new replica of a tiered topic tries the store for up to a minute. "+
				"It then starts from its leader.", strings.Join(cutOff, ",")),
	}}
}

// waitingForObjectStore marks a move that waits for the object store. Its message names no topic.
const waitingForObjectStore request.WaitCause = "store"
