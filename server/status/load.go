package status

import (
	"cmp"
	"context"
	"fmt"
	"slices"
	"strconv"

	"strandline/admin/report"
	"strandline/broker/load"
	"strandline/broker/replicas"
	"strandline/internal/cluster"
	"strandline/internal/disk"
	"strandline/metadata/moves"
)

var loadCall = brokerCall[moves.BrokerFigures]{"status.load", (*Reporter).localLoad}

func (r *Reporter) localLoad(cluster.TopicID) moves.BrokerFigures {
	dirs, window := r.Replicas.Load()
	b := moves.BrokerFigures{
		Window:     window,
		StoreFails: r.storeError().Text != "",
		Replicas:   map[string]map[int32]moves.ReplicaFigures{},
	}
	paths := map[cluster.DirectoryID]string{}
	for _, d := range r.Replicas.Space.DirStatuses() {
		paths[d.ID] = d.Path
	}
	for _, d := range dirs {
		b.Dirs = append(b.Dirs, moves.DirFigures{
			ID:         d.ID,
			Path:       paths[d.ID],
			Device:     d.Device,
			Total:      d.Total,
			Free:       d.Free,
			Privileged: d.Privileged,
			Evictable:  d.Evictable,
			Reserved:   d.Reserved,
		})
		for _, replica := range d.Replicas {
			addReplicaFigures(&b, replica)
		}
	}
	cached, cacheDisk := r.Parts.Cache.Evictable()
	addEvictable(b.Dirs, cached, cacheDisk)
	return b
}

// addEvictable adds bytes to the first log directory on a file system, if there is one.
func addEvictable(dirs []moves.DirFigures, bytes int64, on disk.Usage) {
	for i, d := range dirs {
		if d.Device != 0 && d.Device == on.Device && d.Total == on.TotalBytes {
			dirs[i].Evictable += bytes
			return
		}
	}
}

func addReplicaFigures(b *moves.BrokerFigures, r replicas.ReplicaLoad) {
	_, leads := r.Replica.Leading()
	figures := moves.ReplicaFigures{
		Leads:      leads,
		Unmeasured: b.Window - r.Average.Measured,
		Written:    r.Average.Rates[load.Written],
		Replicated: r.Average.Rates[load.Replicated],
		Consumed:   r.Average.Rates[load.Consumed],
		Nearby:     r.Average.Rates[load.Nearby],
		Bytes:      r.Bytes,
		Evictable:  r.Evictable,
		ToCopy:     r.Replica.BytesToReplicate(),
	}
	if !leads { // whoever reads from a follower does not follow the leader
		figures.Nearby += figures.Consumed
		figures.Consumed = 0
	}
	tp := r.Replica.TopicPartition()
	topic := tp.Topic.String()
	if b.Replicas[topic] == nil {
		b.Replicas[topic] = map[int32]moves.ReplicaFigures{}
	}
	b.Replicas[topic][tp.Partition] = figures
	b.Recent += r.Recent.Total()
}

// LoadFigures asks the brokers for their traffic and their disks.
func (r *Reporter) LoadFigures(ctx context.Context) moves.Figures {
	figures, _ := loadCall.gather(ctx, r, Query{img: r.Meta.Image()})
	return figures
}

// load serves report.LoadPath. A broker's sums include the topics that the caller may not describe.
func (r *Reporter) load(ctx context.Context, q Query) (report.Load, error) {
	top, err := strconv.ParseUint(cmp.Or(q.url.Query().Get("top"), "0"), 10, 63)
	if err != nil {
		return report.Load{}, fmt.Errorf("%w: top must be a number of partitions", errBadQuery)
	}
	figures, unanswered := loadCall.gather(ctx, r, q)
	all := report.Load{Brokers: []report.BrokerTraffic{}, Partitions: busyPartitions(q, figures), Unanswered: unanswered}
	if top > 0 {
		all.Partitions = all.Partitions[:min(top, uint64(len(all.Partitions)))]
	}
	for _, b := range q.img.Brokers() {
		if answer, ok := figures[b.ID]; ok {
			row := sumBrokerFigures(answer)
			row.ID, row.Rack = b.ID, b.Rack
			all.Brokers = append(all.Brokers, row)
			all.WindowMs = max(all.WindowMs, answer.Window.Milliseconds())
		}
	}
	return all, nil
}

func sumBrokerFigures(b moves.BrokerFigures) (sum report.BrokerTraffic) {
	for _, topic := range b.Replicas {
		for _, r := range topic {
			sum.Written += r.Written
			sum.Served += r.Served()
			sum.Bytes += r.Bytes
			if r.Unmeasured > 0 {
				sum.Partial++
			}
		}
	}
	for _, d := range b.FileSystems() {
		if d.Size() <= 0 {
			sum.Room = -1
			break
		}
		sum.Disk = max(sum.Disk, float64(d.Kept())/float64(d.Size()))
		sum.Room += max(0, d.Room())
	}
	return sum
}

// busyPartitions lists the partitions with traffic that the caller may describe, the busiest first.
func busyPartitions(q Query, figures moves.Figures) []report.PartitionTraffic {
	busy := []report.PartitionTraffic{}
	for t := range q.img.Topics() {
		if !q.includesTopic(t) {
			continue
		}
		topic := t.ID.String()
		for n, p := range t.Partitions {
			row := report.PartitionTraffic{Topic: t.Name, Partition: int32(n), Leader: p.Leader, Replicas: p.Replicas}
			for _, id := range p.Replicas {
				r, ok := figures[id].Replicas[topic][row.Partition]
				row.Written = max(row.Written, r.Written)
				row.Served += r.Served()
				row.Bytes = max(row.Bytes, r.Bytes)
				if !ok || r.Unmeasured > 0 {
					row.Partial++
				}
			}
			if row.Traffic() > 0 {
				busy = append(busy, row)
			}
		}
	}
	slices.SortStableFunc(busy, func(a, b report.PartitionTraffic) int { return cmp.Compare(b.Traffic(), a.Traffic()) })
	return busy
}
