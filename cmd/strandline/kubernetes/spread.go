package kubernetes

import (
	"context"
	"fmt"
	"maps"
	"slices"
	"strings"

	"strandline/admin/output"
	"strandline/admin/report"
)

// voters is the number of the chart's voters, which are the first brokers.
const voters = 3

const moveAdvice = `See "Spreading the brokers" in docs/kubernetes.md.`

// checkSchedulable fails if the pods get the rule that each voter has a zone of its own, and the volumes break it.
// The chart leaves that rule out by itself, except under `helm template`, which cannot see the volumes.
func (r release) checkSchedulable(s report.Cluster) error {
	shared := sharedPlace("zone", voterZones(s))
	if shared == "" || !r.zonesRequired {
		return nil
	}
	return fmt.Errorf("%s. zones.required would leave one of their pods pending, so set it to false", shared)
}

// unevenZones says how the first brokers are spread unevenly over their zones, or returns "". It ignores brokers
// without a rack.
func unevenZones(s report.Cluster, brokers int) string {
	if shared := sharedPlace("zone", voterZones(s)); shared != "" {
		return shared
	}
	counts := map[string]int{}
	for _, n := range s.Nodes {
		if n.Rack != "" && int(n.ID) < brokers {
			counts[n.Rack]++
		}
	}
	sizes := slices.Sorted(maps.Values(counts))
	if len(sizes) == 0 || sizes[len(sizes)-1]-sizes[0] <= 1 {
		return ""
	}
	var zones []string
	for _, zone := range slices.Sorted(maps.Keys(counts)) {
		zones = append(zones, fmt.Sprintf("%d in %s", counts[zone], output.SafeName(zone)))
	}
	return "the spread is uneven: the brokers are " + strings.Join(zones, ", ")
}

// sharedPlace says which two voters have the same zone or node, or returns "". An unknown place is "".
func sharedPlace(kind string, places [voters]string) string {
	for id, place := range places {
		if first := slices.Index(places[:], place); place != "" && first < id {
			return fmt.Sprintf(
				"the spread is uneven: the voters %d and %d share the %s %s, whose loss would stop the cluster",
				first, id, kind, output.SafeName(place))
		}
	}
	return ""
}

func voterZones(s report.Cluster) (zones [voters]string) {
	for _, n := range s.Nodes {
		if n.ID < voters {
			zones[n.ID] = n.Rack
		}
	}
	return zones
}

// voterNodes asks Kubernetes for the node of each voter's pod.
func (r release) voterNodes(ctx context.Context) (nodes [voters]string, err error) {
	for id := range nodes {
		pod, err := getObject(ctx, fmt.Sprintf("namespaces/%s/pods/%s-%d", r.namespace, r.statefulSet, id))
		if err != nil {
			return nodes, err
		}
		nodes[id] = pod.Spec.NodeName
	}
	return nodes, nil
}

func warnOfSpread(problem string) {
	if problem != "" {
		fmt.Fprintf(output.Stdout, "warning: %s. %s\n", problem, moveAdvice)
	}
}
