package bundlestore

import (
	"fmt"
	"slices"
	"time"

	"strandline/broker/bucket/bundle"
	"strandline/internal/cluster"
	"strandline/tiering/manifest"
	"strandline/tiering/objstore"
)

const (
	header       = "SLBU\x01" // magic and version
	minuteLayout = "20060102T1504"
)

func formatMinute(minute int64) string { return time.Unix(minute*60, 0).UTC().Format(minuteLayout) }

func keyOf(where objstore.Location, id bundle.ID) string {
	return fmt.Sprintf("%s%s/%d-%016x-%010d", manifest.BundlePrefix(where), formatMinute(id.Minute), id.Broker,
		id.Incarnation, id.Number)
}

// assembleBundle copies the parts into a bundle, which has no ID yet.
func assembleBundle(parts []bundle.Part) *bundle.StoredBundle {
	size := len(header)
	order := make([]int, len(parts))
	sets := make([][]cluster.BrokerID, len(parts))
	for i, p := range parts {
		size += len(p.Records)
		order[i], sets[i] = i, slices.Clone(p.Replicas)
		slices.Sort(sets[i])
	}
	slices.SortStableFunc(order, func(a, b int) int { return slices.Compare(sets[a], sets[b]) })
	w := &bundle.StoredBundle{
		Bytes:     append(make([]byte, 0, size), header...),
		Positions: make([]int, len(parts)),
		Spans:     map[cluster.BrokerID]bundle.Span{},
	}
	for _, i := range order {
		w.Positions[i] = len(w.Bytes)
		w.Bytes = append(w.Bytes, parts[i].Records...)
		for _, broker := range sets[i] {
			span, begun := w.Spans[broker]
			if !begun {
				span.Position = w.Positions[i]
			}
			span.Length = len(w.Bytes) - span.Position
			w.Spans[broker] = span
		}
	}
	return w
}
