package recovery

import (
	"fmt"
	"slices"

	"strandline/internal/cluster"
	"strandline/internal/finding"
	"strandline/internal/textfile"
	"strandline/metadata/image"
)

// electionTopicsMax bounds the topics that a refusal names.
const electionTopicsMax = 5

// pendingElections returns the refusal of a step that must follow `cluster elect` (V8), if partitions that matter to
// the step wait for it. A sole replica needs no choice.
func pendingElections(
	img *image.Image, matters func(*image.Topic, *image.Partition) bool,
) (_ finding.Finding, pending bool) {
	var topics []string
	for t := range img.Topics() {
		waits := func(p *image.Partition) bool {
			return len(p.Replicas) > 1 && img.AwaitsElectionAfterForce(t, p) && matters(t, p)
		}
		if slices.ContainsFunc(t.Partitions, waits) {
			topics = append(topics, t.Name)
		}
	}
	f := newFinding("partitions-wait-for-an-election", topics...)
	f.Text = fmt.Sprintf("the quorum was forced, and partitions of %s wait for an election; "+
		"start the given-up nodes, or empty replacements with their ids, and run `strandline cluster elect --all` first",
		textfile.JoinFirst(topics, electionTopicsMax))
	return f, len(topics) > 0
}

// checkElections refuses a recovery that could not finish without leaders. It would keep its topics offline meanwhile,
// and those cannot be elected. A recovery of chosen topics needs only them and the groups' coordinators. A
// partition without a running replica cannot be elected, and must not keep the others from their recovery.
func (p *planner) checkElections() {
	matters := func(t *image.Topic, part *image.Partition) bool {
		if cluster.IsCoordinatorTopic(t.Name) {
			return true
		}
		chosen := slices.ContainsFunc(p.topics, func(found *foundTopic) bool { return found.ID == t.ID })
		return (len(p.Names) == 0 || chosen) && runningReplicas(p.img, part) > 0
	}
	if f, pending := pendingElections(p.img, matters); pending {
		p.addObstacle(f, "%s", f.Text)
	}
}
