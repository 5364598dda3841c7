package recovery

import (
	"context"
	"fmt"

	"strandline/internal/cluster"
	"strandline/metadata/request"
	"strandline/tiering/inventory"
)

// The objects of a compacted partition can end before the records on which their compaction has relied (see
// manifest.Shortfall). A restored log then takes their place. Without one, the plan names a loss (V14).

const codeKeysMayBeMissing = "keys-may-be-missing"

// fillingLog is a restored log that replaces objects with a shortfall.
type fillingLog struct {
	logs request.WholeLogs
	// dropsRecords says that the store may have records which the log lacks.
	dropsRecords bool
}

// readFillingLogs fills in storeScan.filling. It needs storeScan.tails, disputed and laterOffsets.
func (s *Service) readFillingLogs(ctx context.Context, v *storeScan) {
	v.filling = map[cluster.TopicPartition]fillingLog{}
	asked := map[cluster.TopicID]request.WholeLogs{}
	for tp, tail := range v.tails {
		part := v.partition(tp)
		if !part.Shortfall.FilledBy(tail.End) || v.logHasBasis(part) {
			continue
		}
		if _, known := asked[tp.Topic]; !known {
			asked[tp.Topic] = s.cfg.WholeLogs(ctx, tp.Topic)
		}
		_, state, exists := v.img.Partition(tp)
		if _, lacking := asked[tp.Topic].Lacking(tp, state.Replicas, state.ISR); exists && !lacking {
			_, disputed := v.disputed[tp]
			v.filling[tp] = fillingLog{asked[tp.Topic], disputed || tail.End < part.End}
			v.keepLog(tp)
		}
	}
}

// logHasBasis reports whether a partition's leader will upload the records that its objects rely on.
func (s *storeScan) logHasBasis(part *inventory.ScannedPartition) bool {
	_, disputed := s.disputed[part.TP]
	return !disputed && s.tails[part.TP].End >= part.Shortfall.Basis
}

// planShortfalls names the partitions whose objects are no state of theirs. The journal must have been added, because
// it may have the missing records.
func (p *planner) planShortfalls() {
	for _, t := range p.topics {
		var lacking, kept []string
		drops := false
		for n := range t.Partitions {
			part := p.partition(cluster.TopicPartition{Topic: t.ID, Partition: n})
			usesStore := t.existing == nil || part.Ahead || t.existing.Hold == cluster.HoldOffline
			switch {
			case !usesStore || part.End >= part.Shortfall.Basis || p.changelogs[part.TP] != nil:
			case p.filling[part.TP].logs != nil:
				drops = drops || p.filling[part.TP].dropsRecords
				kept = append(kept, fmt.Sprintf("%s-%d (the log ends at offset %d, and the store at %d)",
					t.Name, n, p.tails[part.TP].End, part.End))
			case !p.logHasBasis(part):
				lacking = append(lacking, shortfallText(t.Name, n, part.End, part.Shortfall.Basis))
			}
		}
		const stays = "the store lacks values of %s, because its uploads had not caught up. " +
			"So the restored logs stay, and replace their backups: %s"
		f := newFinding("restored-log-replaces-the-store", t.Name)
		if drops {
			p.addLoss(f, stays+". That drops the store's records that the logs lack", t.Name, listNames(kept))
		} else if len(kept) > 0 {
			p.warn(f, stays, t.Name, listNames(kept))
		}
		if len(lacking) > 0 {
			p.addShortfall(t.Name, lacking, "If you have disks from that time, restore them, and start all their brokers "+
				"before the recovery. Otherwise load the topic again from its source")
		}
	}
}

func shortfallText(topic string, partition int32, end, basis cluster.Offset) string {
	return fmt.Sprintf("%s-%d at offsets %d to %d", topic, partition, end, basis-1)
}

func (p *planner) addShortfall(topic string, ranges []string, remedy string) {
	p.addLoss(newFinding(codeKeysMayBeMissing, topic),
		"keys of %s may be missing or have older values, because its uploads had not caught up. Compaction has removed "+
			"values whose successors the store lacks: %s. %s", topic, listNames(ranges), remedy)
}
