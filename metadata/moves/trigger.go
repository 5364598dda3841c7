package moves

import (
	"fmt"
	"time"

	"strandline/metadata/placement"
)

const (
	// triggerImbalance is how far from its mean a broker must be for the controller to act by itself.
	triggerImbalance = 0.30
	// nearlyIdle is the traffic of the busiest broker, in bytes a second, below which no imbalance matters.
	nearlyIdle = 256 << 10
	// RestWindows is for how many windows the controller leaves a partition alone after it has moved it for load.
	RestWindows = 4
)

// Verdict says why the controller does or does not rebalance by load. Its text names no topic.
type Verdict struct {
	Code VerdictCode
	Text string
}

// VerdictCode is the kind of a Verdict.
type VerdictCode string

// The kinds of verdicts.
const (
	Moving    VerdictCode = "moving"
	Unhealthy VerdictCode = "unhealthy"
	Measuring VerdictCode = "measuring"
	Idle      VerdictCode = "idle"
	Even      VerdictCode = "even"
	Watching  VerdictCode = "watching"
	Resting   VerdictCode = "resting"
	NoGain    VerdictCode = "no_gain"
	Due       VerdictCode = "due"
)

// Trigger decides when the controller rebalances by load. The zero value has seen no imbalance.
type Trigger struct {
	since time.Time // from when every survey has shown an imbalance
}

// Observe returns the trigger's next state, and its verdict on a survey.
func (t Trigger) Observe(s *Survey, window time.Duration, now time.Time) (Trigger, Verdict) {
	if why := s.fault(); why != "" {
		return Trigger{}, Verdict{Unhealthy, "the cluster is not healthy: " + why}
	}
	if len(s.Gaps) > 0 {
		return Trigger{}, Verdict{Measuring, "figures are missing: " + DescribeGaps(s.Gaps)}
	}
	load := placement.Assess(s.members, s.partitions, s.disks)
	var busiest, surplus, dropped int64
	for id, b := range load.Brokers {
		busiest = max(busiest, b.Traffic)
		if b.Traffic > b.Mean {
			surplus += b.Traffic - b.Mean
			dropped += b.Traffic - s.figures[id].Recent
		}
	}
	imbalance := fmt.Sprintf("the imbalance of %.0f%%", 100*load.Imbalance)
	switch {
	case busiest < nearlyIdle:
		return Trigger{}, Verdict{Idle, "the cluster is nearly idle"}
	case load.Imbalance <= triggerImbalance:
		return Trigger{}, Verdict{Even, fmt.Sprintf("%s is not over %.0f%%", imbalance, 100*triggerImbalance)}
	case t.since.IsZero():
		t.since = now
	}
	if lasted := now.Sub(t.since); lasted < window {
		return t, Verdict{Watching, fmt.Sprintf("%s has lasted %v of %v", imbalance, lasted.Truncate(time.Second), window)}
	}
	if dropped > surplus/2 { // a short burst stays in the average for a whole window, so it only seems to last
		return t, Verdict{Watching, imbalance + " comes from traffic that has dropped since"}
	}
	return t, Verdict{Due, imbalance + " has lasted a whole window"}
}

// fault says why the cluster is not healthy, or returns "".
func (s *Survey) fault() string {
	for _, m := range s.members {
		if !m.Running && ReplicaCount(s.img, m.ID) > 0 {
			return fmt.Sprintf("broker %d is down", m.ID)
		}
		if s.figures[m.ID].StoreFails {
			return fmt.Sprintf("broker %d cannot use the object store", m.ID)
		}
	}
	for t := range s.img.Topics() {
		for _, p := range t.Partitions {
			if !isRunning(s.img, p.Leader) || len(p.ISR) < len(p.Replicas) || p.Reassigning() {
				return "a partition is offline, out of sync or moving"
			}
		}
	}
	return ""
}
