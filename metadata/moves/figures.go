package moves

import (
	"maps"
	"slices"
	"time"

	"strandline/internal/cluster"
	"strandline/metadata/image"
	"strandline/metadata/placement"
)

// Figures has the answers of the brokers to one question about their load. A broker that gave none is missing.
type Figures map[cluster.BrokerID]BrokerFigures

// BrokerFigures is what a broker carries. It travels between nodes as JSON. Rates are in bytes a second.
type BrokerFigures struct {
	Window time.Duration `json:"window"`
	// Recent is the broker's whole traffic in the last fifth of the window.
	Recent     int64        `json:"recent"`
	StoreFails bool         `json:"storeFails,omitempty"`
	Dirs       []DirFigures `json:"dirs"`
	// Replicas has every online replica, by topic id and partition.
	Replicas map[string]map[int32]ReplicaFigures `json:"replicas"`

	missedSince time.Time // see OrEarlier
}

// SilenceBridged is for how long a broker's last figures stand in for those that it does not give.
const SilenceBridged = 2 * time.Minute

// OrEarlier adds the earlier figures of the brokers that have lately stopped telling their room. Otherwise one missed
// answer would send replicas to a disk that is known to be full. The result is no basis for a plan by load.
func (f Figures) OrEarlier(earlier Figures, now time.Time) Figures {
	all := Figures{}
	maps.Copy(all, f)
	for id, b := range earlier {
		if b.missedSince.IsZero() {
			b.missedSince = now
		}
		if !f[id].knowsRoom() && b.knowsRoom() && now.Sub(b.missedSince) < SilenceBridged {
			all[id] = b
		}
	}
	return all
}

// FileSystems returns Dirs with one entry for all the directories that share their space.
func (b BrokerFigures) FileSystems() (all []DirFigures) {
	for _, d := range b.Dirs {
		if at := slices.IndexFunc(all, d.sharesSpace); at >= 0 {
			all[at].Evictable += d.Evictable
		} else {
			all = append(all, d)
		}
	}
	return all
}

// DirFigures is the space of an online log directory. Total is 0 if it is unknown.
type DirFigures struct {
	ID         cluster.DirectoryID `json:"id"`
	Path       string              `json:"path,omitempty"`
	Device     uint64              `json:"device,omitempty"` // see disk.Usage
	Total      int64               `json:"total"`
	Free       int64               `json:"free"`
	Privileged int64               `json:"privileged,omitempty"` // see disk.Usage
	Evictable  int64               `json:"evictable"`
	Reserved   int64               `json:"reserved"`
}

// sharesSpace compares the sizes too, because quotas can divide one device.
func (d DirFigures) sharesSpace(o DirFigures) bool {
	return d.ID == o.ID || (d.Device != 0 && d.Device == o.Device && d.Total == o.Total)
}

// Size returns the bytes that are in use or free. As in df, a share of the disk is a share of these.
func (d DirFigures) Size() int64 { return d.Total - d.Privileged }

// Kept returns the bytes in use that eviction cannot free.
func (d DirFigures) Kept() int64 { return max(0, d.Size()-d.Free-d.Evictable) }

// Room returns the bytes that new replicas may take. It is negative if the directory is full.
func (d DirFigures) Room() int64 { return d.Free + d.Evictable - d.Reserved }

// ReplicaFigures is what a replica carries. Package broker/load describes the rates.
type ReplicaFigures struct {
	Leads bool `json:"leads,omitempty"`
	// Unmeasured is the part of the window before the replica opened, or last changed its role.
	Unmeasured time.Duration `json:"unmeasured,omitempty"`
	Written    int64         `json:"written,omitempty"`
	Replicated int64         `json:"replicated,omitempty"`
	Consumed   int64         `json:"consumed,omitempty"`
	Nearby     int64         `json:"nearby,omitempty"`
	Bytes      int64         `json:"bytes,omitempty"`
	Evictable  int64         `json:"evictable,omitempty"`
	// ToCopy is what a new replica would fetch from this one.
	ToCopy int64 `json:"toCopy,omitempty"`
}

// Served sums what the replica sends.
func (r ReplicaFigures) Served() int64 { return r.Replicated + r.Consumed + r.Nearby }

// measuredPartition is a partition with the figures of its replicas.
type measuredPartition struct {
	*image.Partition
	topic   *image.Topic
	topicID string
	index   int32
	figures Figures
}

// each visits the partitions in the order of Partitions.
func (f Figures) each(img *image.Image, visit func(at int, p measuredPartition)) {
	at := 0
	for t := range img.Topics() {
		id := t.ID.String()
		for n, p := range t.Partitions {
			visit(at, measuredPartition{p, t, id, int32(n), f})
			at++
		}
	}
}

func (p measuredPartition) on(id cluster.BrokerID) (ReplicaFigures, bool) {
	r, ok := p.figures[id].Replicas[p.topicID][p.index]
	return r, ok
}

// toCopy returns what a new replica must fetch. Without the leader's figures, it takes the largest estimate.
func (p measuredPartition) toCopy(estimate int64) int64 {
	if leader, ok := p.on(p.Leader); ok && leader.Leads {
		return leader.ToCopy
	}
	for _, id := range p.Replicas {
		r, _ := p.on(id)
		estimate = max(estimate, r.ToCopy)
	}
	return estimate
}

// load returns what the partition carries once its reassignment has finished.
func (p measuredPartition) load(toCopy int64) placement.Load {
	leader, _ := p.on(p.Leader)
	target := p.TargetReplicas()
	// What the followers need follows from the writes, also if one was out of sync for a while. Only the followers of
	// a bucket topic get their records elsewhere.
	load := placement.Load{Written: leader.Written, Led: leader.Consumed + leader.Written*int64(len(target)-1)}
	if p.topic.Bucket() {
		load.Led = leader.Consumed + leader.Replicated
	}
	replaced := p.Removing
	for _, id := range target {
		r, _ := p.on(id)
		replica := placement.ReplicaLoad{Served: r.Nearby, Dir: p.Dir(id), Kept: r.Bytes - r.Evictable}
		if slices.Contains(p.Adding, id) && len(replaced) > 0 {
			old, _ := p.on(replaced[0])
			replica.Served, replica.Kept = old.Nearby, toCopy
			replaced = replaced[1:]
		}
		load.Replicas = append(load.Replicas, replica)
	}
	return load
}

// Apply adds sizes and load to the result of Partitions, and returns the disks. Running moves count as finished, and so
// do those that began after the figures were taken.
func (f Figures) Apply(img *image.Image, partitions []placement.PlacedPartition) placement.Disks {
	disks := f.disks(img)
	f.each(img, func(at int, p measuredPartition) {
		bytes := p.toCopy(partitions[at].Bytes)
		partitions[at].Bytes, partitions[at].Load = bytes, p.load(bytes)
		for _, id := range p.Replicas {
			n := slices.IndexFunc(disks[id], func(d placement.Disk) bool { return d.ID == p.Dir(id) })
			if n < 0 {
				continue
			}
			d := &disks[id][n]
			switch r, ok := p.on(id); {
			case slices.Contains(p.Removing, id):
				d.Add(disks[id], r.Evictable-r.Bytes, 0)
			case !ok || r.Unmeasured > 0 || !slices.Contains(p.ISR, id): // it may still have been copying
				missing := max(0, bytes-r.ToCopy)
				d.Add(disks[id], missing, -missing)
			}
		}
	})
	return disks
}

func (f Figures) disks(img *image.Image) placement.Disks {
	disks := placement.Disks{}
	for id, b := range f {
		if !b.knowsRoom() {
			continue
		}
		systems := b.FileSystems()
		for _, d := range b.Dirs {
			at := slices.IndexFunc(systems, d.sharesSpace)
			disks[id] = append(disks[id], placement.Disk{
				ID:         d.ID,
				Total:      d.Size(),
				Kept:       systems[at].Kept(),
				Room:       systems[at].Room(),
				FileSystem: 1 + at,
				Replicas:   img.ReplicasIn(d.ID),
				Cordoned:   img.Cordoned(d.ID),
			})
		}
	}
	return disks
}

func (b BrokerFigures) knowsRoom() bool {
	return len(b.Dirs) > 0 && !slices.ContainsFunc(b.Dirs, func(d DirFigures) bool { return d.Size() <= 0 })
}

// UnknownRoom lists the brokers that get replicas although their room is unknown.
func (f Figures) UnknownRoom(planned []placement.Move) (ids []cluster.BrokerID) {
	for _, m := range planned {
		for _, id := range m.Added() {
			if !f[id].knowsRoom() && !slices.Contains(ids, id) {
				ids = append(ids, id)
			}
		}
	}
	slices.Sort(ids)
	return ids
}
