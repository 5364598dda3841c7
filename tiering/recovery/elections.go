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

// pendingElections returns the refusal of a step that must follow `cluster elect` (V8), if topics that matter to the
// step wait for it.
func pendingElections(img *image.Image, matters func(*image.Topic) bool) (_ finding.Finding, pending bool) {
	var topics []string
	for t := range img.Topics() {
		waits := func(p *image.Partition) bool { return img.AwaitsElectionAfterForce(t, p) }
		if slices.ContainsFunc(t.Partitions, waits) && matters(t) {
			topics = append(topics, t.Name)
		}
	}
	f := newFinding("partitions-wait-for-an-election", topics...)
	f.Text = fmt.Sprintf("the quorum was forced, and partitions of %s wait for an election; "+
		"start the given-up nodes or their replacements, and run `strandline cluster elect --all` first",
		textfile.JoinFirst(topics, electionTopicsMax))
	return f, len(topics) > 0
}

// checkElections refuses a recovery that could not finish without leaders. It would keep its topics offline meanwhile,
// and those cannot be elected. A recovery of chosen topics needs only them and the groups' coordinators.
func (p *planner) checkElections() {
	matters := func(t *image.Topic) bool {
		chosen := slices.ContainsFunc(p.topics, func(found *foundTopic) bool { return found.ID == t.ID })
		return len(p.Names) == 0 || chosen || cluster.IsCoordinatorTopic(t.Name)
	}
	if f, pending := pendingElections(p.img, matters); pending {
		p.addObstacle(f, "%s", f.Text)
	}
}
