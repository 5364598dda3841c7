package moves

import (
	"cmp"
	"fmt"
	"slices"
	"strings"
	"time"

	"strandline/internal/cluster"
	"strandline/internal/textfile"
	"strandline/metadata/image"
	"strandline/metadata/placement"
	"strandline/metadata/request"
)

// Gap is what one broker's figures lack.
type Gap struct {
	Broker cluster.BrokerID
	// Absent says that the broker is down, or has not answered.
	Absent bool
	// Replicas counts the replicas that were not measured for a whole window, and Wait is how long that takes at least.
	Replicas int
	Wait     time.Duration
}

func (g Gap) String() string {
	if g.Absent {
		return fmt.Sprintf("broker %d is down or has not answered", g.Broker)
	}
	return fmt.Sprintf("broker %d needs another %v to measure %d of its replicas",
		g.Broker, g.Wait.Truncate(time.Second)+time.Second, g.Replicas)
}

// DescribeGaps says what figures lack, as a part of a sentence.
func DescribeGaps(gaps []Gap) string {
	const most = 4
	var texts []string
	for _, g := range gaps {
		texts = append(texts, g.String())
	}
	return strings.Join(textfile.FirstItems(texts, most), "; ")
}

// Survey is an image with one set of figures.
type Survey struct {
	// Gaps is empty if the figures are complete.
	Gaps []Gap

	img        *image.Image
	figures    Figures
	members    []placement.Member
	partitions []placement.PlacedPartition
	disks      placement.Disks
	capacity   placement.Capacity
}

// NewSurvey joins figures with an image. sizes stand in for the figures of a broker that has given none.
func NewSurvey(img *image.Image, figures Figures, sizes request.Sizes, limits ReplicaLimits) *Survey {
	leaving := img.Movement().Drained
	s := &Survey{
		img:        img,
		figures:    figures,
		members:    Members(img, leaving),
		partitions: Partitions(img, leaving, sizes),
		capacity:   Capacity(img, limits),
	}
	s.disks = figures.Apply(img, s.partitions)
	s.findGaps()
	return s
}

// isNew reports whether the partition was created within the window.
func (p measuredPartition) isNew() bool {
	leader, ok := p.on(p.Leader)
	return p.LeaderEpoch == 0 && (!ok || leader.Unmeasured > 0)
}

// newPartitionsAreQuiet reports whether the new partitions together carry too little to change a plan. They are not
// waited for then, or a cluster in which topics come and go would never have figures.
func (s *Survey) newPartitionsAreQuiet() bool {
	var all, ofNew int64
	s.figures.each(s.img, func(_ int, p measuredPartition) {
		for _, id := range p.Replicas {
			r, _ := p.on(id)
			all += r.Written + r.Served()
			if p.isNew() {
				ofNew += r.Written + r.Served()
			}
		}
	})
	return float64(ofNew)*float64(len(s.figures)) < placement.MinGain*float64(all)
}

func (s *Survey) findGaps() {
	gaps, ignoreNew := map[cluster.BrokerID]Gap{}, s.newPartitionsAreQuiet()
	s.figures.each(s.img, func(_ int, p measuredPartition) {
		if ignoreNew && p.isNew() {
			return
		}
		for _, id := range p.Replicas {
			r, ok := p.on(id)
			if !ok || r.Leads != (id == p.Leader) || p.Leader == cluster.NoBroker {
				r.Unmeasured = s.figures[id].Window
			}
			if r.Unmeasured > 0 && (id == p.Leader || !slices.Contains(p.Adding, id)) {
				gaps[id] = Gap{Broker: id, Replicas: gaps[id].Replicas + 1, Wait: max(gaps[id].Wait, r.Unmeasured)}
			}
		}
	})
	for _, m := range s.members {
		_, answered := s.figures[m.ID]
		needed := ReplicaCount(s.img, m.ID) > 0 || (m.Running && !m.Leaving)
		if needed && (!answered || !m.Running) {
			s.Gaps = append(s.Gaps, Gap{Broker: m.ID, Absent: true})
		} else if gap, ok := gaps[m.ID]; ok {
			s.Gaps = append(s.Gaps, gap)
		}
	}
}

// ByCount plans the moves that empty the drained brokers and even out the others. It needs no figures.
func (s *Survey) ByCount() placement.Plan {
	return placement.Rebalance(s.members, s.partitions, s.capacity, s.disks)
}

// CountUndoesLoad reports whether the moves of ByCount would make the load less even. A run by load leaves Gaps for
// about a window, so for two windows its word counts instead. Later, the load may have changed.
func (s *Survey) CountUndoesLoad(now time.Time) bool {
	if len(s.Gaps) > 0 {
		var window time.Duration
		for _, b := range s.figures {
			window = max(window, b.Window)
		}
		run := s.img.LoadRun()
		recent := run.State == image.LoadComplete && now.Sub(time.UnixMilli(run.EndedMs)) < 2*window
		return run.Uneven && (recent || run.State == image.LoadRunning)
	}
	return placement.RebalanceHarmsLoad(s.members, s.partitions, s.capacity, s.disks)
}

// ByLoad plans the moves that even out the load, in the order in which they should begin. It plans nothing while there
// are Gaps. Partitions stay where they are if they are new, not wholly in sync, or among those that are resting.
func (s *Survey) ByLoad(resting map[cluster.TopicPartition]time.Time) placement.LoadPlan {
	if len(s.Gaps) > 0 {
		return placement.LoadPlan{}
	}
	partitions := slices.Clone(s.partitions)
	s.figures.each(s.img, func(at int, p measuredPartition) {
		_, rests := resting[cluster.TopicPartition{Topic: p.topic.ID, Partition: p.index}]
		partitions[at].Pinned = rests || p.isNew() || p.Reassigning() || len(p.ISR) < len(p.Replicas)
	})
	plan := placement.RebalanceByLoad(s.members, partitions, s.capacity, s.disks)
	slices.SortStableFunc(plan.Moves, func(a, b placement.Move) int {
		return cmp.Or(min(len(a.Added()), 1)-min(len(b.Added()), 1), cmp.Compare(a.Reason, b.Reason))
	})
	return plan
}

// Request returns the request that carries a plan out.
func (s *Survey) Request(plan placement.LoadPlan, now time.Time) request.RebalanceByLoad {
	r := request.RebalanceByLoad{ID: now.UnixMicro(), Uneven: plan.Uneven}
	for _, m := range plan.Moves {
		t, _ := s.img.Topic(m.Topic)
		tp := cluster.TopicPartition{Topic: t.ID, Partition: m.Index}
		move := request.Move{Partition: tp, From: m.Replicas, To: m.Target}
		r.Moves = append(r.Moves, request.PlannedMove{Move: move, Bytes: m.Bytes, Dirs: m.Dirs})
	}
	return r
}
