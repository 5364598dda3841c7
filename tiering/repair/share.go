package repair

import (
	"context"
	"encoding/json"
	"errors"
	"io/fs"
	"path"
	"slices"
	"time"

	"strandline/internal/cluster"
	"strandline/internal/disk"
	"strandline/internal/peer"
	"strandline/metadata/image"
	"strandline/tiering/remotelog"
)

const (
	methodExchange = "repair.exchange"
	// exchangeTimeout bounds the wait for another broker.
	exchangeMax = 2 * time.Second
	// fileName, in metadata.log.dir, keeps the findings over a restart.
	fileName = "bad-objects.json"
)

func (r *Repairer) file() string { return path.Join(r.cfg.Files.MetadataDir, fileName) }

func (r *Repairer) load() {
	data, err := disk.ReadFile(r.cfg.Files.FS, r.file())
	if err == nil {
		err = json.Unmarshal(data, &r.saved)
	}
	if err != nil && !errors.Is(err, fs.ErrNotExist) {
		r.cfg.Logger.Warn("the list of bad objects cannot be read", "file", r.file(), "error", err, "remedy", "remove the file, and run `strandline tier verify`")
	}
	r.cfg.Remote.Learn(r.saved)
	r.last = r.findings()
}

func (r *Repairer) findings() (all []remotelog.Finding) {
	for _, o := range r.cfg.Remote.Repairable() {
		all = append(all, o.Finding())
	}
	return all
}

// SaveFindings brings bad-objects.json up to date. After a failure, the next round tries again.
func (r *Repairer) Save() {
	r.saving.Lock()
	defer r.saving.Unlock()
	if now := r.findings(); !slices.Equal(now, r.saved) {
		if data, err := json.Marshal(now); err == nil && disk.WriteFileAtomic(r.cfg.Files.Ballast, r.file(), data) == nil {
			r.saved = now
		}
	}
}

func (r *Repairer) share() {
	r.Save()
	now := r.findings()
	if !slices.Equal(now, r.last) {
		r.sweeper.Hasten() // a recovery would use the bad object as long as the manifest lists it
	}
	r.last = now
	r.exchange(false)
}

// hostedBy returns the findings in partitions of which a broker has a replica.
func (r *Repairer) hostedBy(broker cluster.BrokerID, all []remotelog.Finding) []remotelog.Finding {
	img := r.cfg.Image()
	return slices.DeleteFunc(slices.Clone(all), func(f remotelog.Finding) bool {
		_, p, ok := img.Partition(f.Partition)
		return !ok || !slices.Contains(p.Replicas, broker)
	})
}

// exchangeFindings calls the brokers that lack some findings. At a start it calls all running brokers.
func (r *Repairer) exchange(starting bool) {
	peer.AskAll(slices.All(r.cfg.Image().Brokers()), func(_ int, b *image.Broker) {
		news := r.hostedBy(b.ID, r.last)
		told, _ := r.told.LoadOrStore(b.ID, []remotelog.Finding(nil))
		if b.ID == r.cfg.Self || slices.Equal(news, told.([]remotelog.Finding)) && (!starting || b.Fenced) {
			return
		}
		ctx, cancel := context.WithTimeout(r.ctx, exchangeMax)
		defer cancel()
		if theirs, err := peer.CallBroker[[]remotelog.Finding](ctx, r.cfg.Mesh, b.ID, methodExchange, news); err == nil {
			r.told.Store(b.ID, news)
			if starting {
				_ = r.learn(ctx, theirs) // the start has just brought the metadata up to date
			}
		}
	})
}

func (r *Repairer) answer(ctx context.Context, from peer.Identity, theirs []remotelog.Finding) ([]remotelog.Finding, error) {
	return r.hostedBy(from.Node, r.findings()), r.learn(ctx, theirs)
}

// addPeerFindings records another broker's findings. It fails if the catalog may not know their segments yet.
func (r *Repairer) learn(ctx context.Context, findings []remotelog.Finding) error {
	if r.cfg.Remote.Learn(findings); len(findings) == 0 {
		return nil
	}
	defer r.cfg.Remote.Learn(findings)
	return r.cfg.CatchUp(ctx)
}
