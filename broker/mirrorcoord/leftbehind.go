package mirrorcoord

import (
	"context"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"

	"strandline/broker/mirror"
	"strandline/internal/chans"
	"strandline/internal/cluster"
	"strandline/internal/finding"
	"strandline/metadata/image"
	"strandline/metadata/request"
)

// surveyInterval is how often the source's inventory is read unasked, for a failover that finds the source gone.
const surveyInterval = 5 * time.Minute

func (w *worker) runSurveys(ctx context.Context) {
	for pause := time.Duration(0); chans.Sleep(ctx, pause); {
		pause = fullRoundInterval
		if w.refreshInventory(ctx) {
			pause = surveyInterval
		}
	}
}

// refreshInventory keeps the old inventory if the source is silent or ctx ends first, and then returns false.
func (w *worker) refreshInventory(ctx context.Context) bool {
	var found mirror.Inventory
	err := w.cfg.Sources.WithOwnClient(w.settings.Name, func(client *kgo.Client) (err error) {
		found, err = sourceReader{client}.inventory(ctx)
		return err
	})
	if err != nil || ctx.Err() != nil {
		return false
	}
	w.mu.Lock()
	defer w.mu.Unlock()
	if found.At.After(w.inventory.At) {
		w.inventory = found
	}
	return true
}

// refreshInventoryWithin is for a plan, which a slow source must not hold up.
func (w *worker) refreshInventoryWithin(ctx context.Context, limit time.Duration) {
	ctx, cancel := context.WithTimeout(ctx, limit)
	defer cancel()
	w.refreshInventory(ctx)
}

// leftBehind names what stays at the source, as last read. It says so if that was before asked.
func (w *worker) leftBehind(ctx context.Context, req PromotionRequest, asked time.Time) (notes []finding.Finding) {
	w.mu.Lock()
	topics, inventory := w.sourceTopics, w.inventory
	w.mu.Unlock()
	here, err := destination(w.cfg.Metadata.Image(), w.settings, req)
	if err != nil {
		return []finding.Finding{unreadInventory()}
	}
	if topics != nil {
		notes = mirror.TopicNotes(topics, here)
	}
	if inventory.At.IsZero() {
		return append(notes, unreadInventory())
	}
	here.ShareStarts = w.shareStartsHere(ctx, inventory.ShareGroups)
	notes = append(notes, inventory.Notes(here)...)
	if age := asked.Sub(inventory.At).Round(time.Second); age > 0 {
		notes = append(notes, mirror.Finding("inventory-is-old", "the source was last asked %s ago what stays behind", age))
	}
	return notes
}

// shareStartsTimeout is short, because producers are stopped while a promotion runs.
const shareStartsTimeout = 500 * time.Millisecond

// shareStartsHere leaves out a group whose coordinator does not answer. The plan then says so.
func (w *worker) shareStartsHere(ctx context.Context, groups []mirror.ShareGroup) map[string]mirror.ShareStarts {
	ctx, cancel := context.WithTimeout(ctx, shareStartsTimeout)
	defer cancel()
	all := map[string]mirror.ShareStarts{}
	for _, g := range groups {
		if starts, err := w.cfg.ShareStarts(ctx, g.Name); err == nil {
			all[g.Name] = starts
		}
	}
	return all
}

func unreadInventory() finding.Finding {
	return mirror.Finding(
		"source-is-not-fully-read",
		"the source could not be asked what stays behind; share groups, users, quotas and the configs of brokers and groups are never copied",
	)
}

// askLeftBehind gets the notes of a failover from the mirror coordinator, if that answers.
func (c *Coordinator) askLeftBehind(ctx context.Context, req PromotionRequest) []finding.Finding {
	ctx, cancel := context.WithTimeout(ctx, answerTimeout)
	defer cancel()
	notes, err := call(ctx, c, coordinatorOf(c.cfg.Metadata.Image()), leftBehindMethod, c.localLeftBehind, req)
	if err != nil {
		return []finding.Finding{unreadInventory()}
	}
	return notes
}

func (c *Coordinator) localLeftBehind(ctx context.Context, req PromotionRequest) ([]finding.Finding, error) {
	asked := time.Now()
	w, err := c.worker(ctx, req.Mirror)
	if err != nil {
		return nil, err
	}
	w.refreshInventoryWithin(ctx, freshRoundWait)
	return w.leftBehind(ctx, req, asked), nil
}

func destination(img *image.Image, m request.Mirror, req PromotionRequest) (mirror.Destination, error) {
	selection, err := mirror.NewSelection(m.Topics, m.Exclude, m.Groups)
	here := mirror.Destination{
		Selection:      selection,
		CopiesACLs:     m.ACLs,
		CopiesSchemas:  m.Schemas != "",
		Chosen:         req.includes,
		Topics:         map[string]mirror.CopiedTopic{},
		Access:         img.Access(),
		ClusterConfigs: img.BrokerConfig(cluster.NoBroker),
		GroupConfigs:   img.GroupConfig,
	}
	for _, name := range img.PromotedTopics(m.Name) {
		here.Topics[name] = mirror.CopiedTopic{}
	}
	for t := range img.Topics() {
		if t.Mirror() == m.Name && len(t.Partitions) > 0 {
			here.Topics[t.Name] = mirror.CopiedTopic{Replicas: len(t.Partitions[0].Replicas), Overrides: t.Configs}
		}
	}
	return here, err
}

// withoutConfigs drops the effective configs, which are too large to keep between rounds.
func withoutConfigs(topics map[string]mirror.SourceTopic) map[string]mirror.SourceTopic {
	kept := make(map[string]mirror.SourceTopic, len(topics))
	for name, t := range topics {
		t.Configs = nil
		kept[name] = t
	}
	return kept
}
