package status

import (
	"context"
	"fmt"
	"maps"
	"slices"
	"strings"

	"strandline/admin/report"
	"strandline/internal/cluster"
	"strandline/internal/finding"
	"strandline/internal/peer"
	"strandline/metadata/config"
	"strandline/metadata/image"
	"strandline/metadata/request"
)

// recoveryWindowMs returns the window that applies on this node, or nil if its store is another cluster's.
func (r *Reporter) recoveryWindowMs() *int64 {
	if r.Broker.Store.Attached {
		return nil
	}
	return new(r.Meta.Image().RecoveryWindow(r.Broker.TierRecoveryWindow).Milliseconds())
}

// nodeWindows holds the recovery windows, in milliseconds, of the nodes that reported one. A controller's window
// counts too, because it decides whether a deleted topic may return.
type nodeWindows map[cluster.BrokerID]int64

func (w nodeWindows) add(id cluster.BrokerID, ms *int64) {
	if ms != nil {
		w[id] = *ms
	}
}

func (w nodeWindows) bounds() (shortest, longest int64) {
	all := slices.Sorted(maps.Values(w))
	if len(all) == 0 {
		return 0, 0
	}
	return all[0], all[len(all)-1]
}

// unknownNodes returns the nodes that reported no window, unless one is set for the whole cluster.
func (w nodeWindows) unknownNodes(img *image.Image) (unknown []int32) {
	if img.SetsRecoveryWindow() {
		return nil
	}
	for _, node := range img.Nodes() {
		if _, known := w[node.ID]; !known {
			unknown = append(unknown, int32(node.ID))
		}
	}
	return unknown
}

// difference says which node has which window, or returns "" if they agree.
func (w nodeWindows) difference() string {
	nodes := map[int64][]string{}
	for _, id := range slices.Sorted(maps.Keys(w)) {
		nodes[w[id]] = append(nodes[w[id]], fmt.Sprint(id))
	}
	if len(nodes) < 2 {
		return ""
	}
	var parts []string
	for _, ms := range slices.Sorted(maps.Keys(nodes)) {
		parts = append(parts, fmt.Sprintf("%d on node %s", ms, strings.Join(nodes[ms], ",")))
	}
	return config.RecoveryWindowKey + " is " + strings.Join(parts, " and ")
}

// askWindows returns the windows of this node and of those among nodes that answer.
func (r *Reporter) askWindows(ctx context.Context, img *image.Image, nodes []request.Node) nodeWindows {
	answers := make([]report.ProbeResult, len(nodes))
	peer.AskAll(slices.All(nodes), func(i int, node request.Node) {
		if node.ID != r.Self {
			answers[i], _ = askNode[report.ProbeResult](ctx, r, img, node.ID, report.ProbeMethod, report.ProbeRequest{})
		}
	})
	windows := nodeWindows{}
	windows.add(r.Self, r.recoveryWindowMs())
	for i, node := range nodes {
		windows.add(node.ID, answers[i].RecoveryWindowMs)
	}
	return windows
}

// compareWindows gives the cluster's store a warning and the shortest window, if the nodes differ.
func (r *Reporter) compareWindows(
	ctx context.Context, img *image.Image, brokers map[cluster.BrokerID]report.Tier, store *report.Store,
) {
	controllers := slices.DeleteFunc(slices.Clone(img.Nodes()), func(n request.Node) bool {
		return slices.Contains(n.Roles, config.RoleBroker)
	})
	windows := r.askWindows(ctx, img, controllers)
	for id, answer := range brokers {
		windows.add(id, answer.Store.RecoveryWindowMs)
	}
	if text := windows.difference(); text != "" {
		shortest, longest := windows.bounds()
		store.RecoveryWindowMs = &shortest
		text += ", so only the shortest window is certain; " +
			fmt.Sprintf("give every node the longest, as with `strandline cluster config set %s=%d`",
				config.RecoveryWindowKey, longest)
		warn(store, finding.Finding{Code: report.CodeWindowDiffers, Text: text})
	}
}

// noteShorterWindows adds a finding to each node whose window is shorter than another's. The windows that apply
// can differ beside a node that is only a controller, since it registers no window.
func noteShorterWindows(nodes []report.Node) {
	windows := nodeWindows{}
	for _, node := range nodes {
		windows.add(node.ID, node.RecoveryWindowMs)
	}
	_, longest := windows.bounds()
	for i := range nodes {
		node := &nodes[i]
		if ms, known := windows[node.ID]; known && ms < longest {
			text := fmt.Sprintf("its %s is %d, and another node's is %d", config.RecoveryWindowKey, ms, longest)
			node.Findings = append(node.Findings, findingsOf(report.CodeWindowDiffers, text)...)
			node.Note = joinTexts(node.Findings)
		}
	}
}
