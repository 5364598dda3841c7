package recovery

import (
	"errors"
	"fmt"
	"slices"
	"time"

	"strandline/internal/cluster"
	"strandline/internal/quantity"
	"strandline/metadata/config"
	"strandline/tiering/history"
)

// AttachPath is the path of the action of `tier attach`.
const AttachPath = "/tier/attach"

// PlanView says what an attachment has chosen for one partition.
type PlanView struct {
	// ManifestMs is when the chosen manifest was created, or 0 if nothing had been uploaded.
	ManifestMs int64 `json:"manifestMs"`
	// NewestMs is the highest record timestamp, or -1.
	NewestMs int64 `json:"newestMs"`
	// SourceStart is the source's present log start offset. For a deleted topic it is the end of the uploads.
	SourceStart cluster.Offset `json:"sourceStartOffset"`
	// Lost says that the partition cannot be served. UsableMs is then the earliest later time that can, or 0.
	Lost     bool            `json:"lost,omitempty"`
	UsableMs int64           `json:"usableMs,omitempty"`
	Missing  *MissingOffsets `json:"missing,omitempty"`
}

// MissingOffsets are the offsets from From up to, and not including, To, which neither the view nor the source has.
type MissingOffsets struct {
	From cluster.Offset `json:"from"`
	To   cluster.Offset `json:"to"`
	// LaterMs is a later time whose view has some of them, or 0.
	LaterMs int64 `json:"laterMs,omitempty"`
}

// ListingCost is what following costs while the source is idle.
type ListingCost struct {
	Partitions       int     `json:"partitions"`
	RequestsPerMonth int64   `json:"requestsPerMonth"`
	CostPerMonth     float64 `json:"costPerMonth"`
}

func listingCostOf(partitions, brokers int, b config.Broker) *ListingCost {
	const month = 30 * 24 * time.Hour
	const listingsPerBroker = 2 // the store's owners, and the source's snapshots
	requests := int64(partitions+brokers*listingsPerBroker) * int64(month/b.TierAttachEvery)
	return &ListingCost{
		Partitions:       partitions,
		RequestsPerMonth: requests,
		CostPerMonth:     float64(requests) / 1000 * b.Store.Prices["list"],
	}
}

// LossRefusal says why an attachment with losses is refused, and names the remedies.
func (p *Plan) LossRefusal() string {
	const remedy = "--accept-loss leaves those partitions empty"
	const putBack = "the store cannot serve all that the plan names. " +
		"Put the objects back, or name other topics with --topic. "
	if len(p.Lost) > 0 && !slices.ContainsFunc(p.Lost, func(l Loss) bool { return l.Code != codeKeysMayBeMissing }) {
		return "the store lacks values of the compacted partitions that the plan names. " +
			"--accept-loss serves them without those values"
	}
	if p.Mode == config.AttachFollowed {
		return putBack + "--accept-loss follows those partitions anyway, and their consumers stop at what is missing"
	} else if p.AsOfMs == 0 {
		return putBack + remedy
	}
	text := "the store cannot serve every partition as of " + history.TimeText(p.AsOfMs) +
		", because the " + sourceKeepsText + ". "
	if p.EarliestUsableMs != 0 {
		text += "The earliest usable time is " + history.TimeText(p.EarliestUsableMs) +
			", and it keeps moving while the source runs. "
	}
	if p.servesRemovedRecords() {
		text += "A later time may lack the removed records that the other partitions have at this one. "
	}
	return text + "To attach only other topics, name them with --topic. " + remedy
}

// servesRemovedRecords reports whether a view has offsets below its source's log start.
func (p *Plan) servesRemovedRecords() bool {
	for _, t := range p.Topics {
		for _, part := range t.Partitions {
			if part.View != nil && part.Start < min(part.End, part.View.SourceStart) {
				return true
			}
		}
	}
	return false
}

// lossError refuses an attachment with losses. It names no topic, so any caller may see it.
type lossError struct{ plan *Plan }

func (e lossError) Error() string { return "nothing was attached: " + e.plan.LossRefusal() }

func (lossError) Is(target error) bool { return target == errDataLossNotAccepted }

// ParseAsOf returns the time of --as-of in milliseconds since 1970. It refuses what looks like Unix seconds.
func ParseAsOf(text string) (int64, error) {
	at, err := quantity.ParseTimeOrAge(text, time.Now())
	if errors.Is(err, quantity.ErrNotATime) {
		return 0, fmt.Errorf("%w; or now, or an age such as -1h", err)
	} else if err != nil {
		return 0, err
	}
	if at.UnixMilli() < 1e10 {
		return 0, errors.New("that is in 1970 or earlier; after @, the unit is milliseconds")
	}
	return at.UnixMilli(), nil
}

// sourceKeepsText says why a time can be too early.
const sourceKeepsText = "source keeps earlier states only for its remote.recovery.window.ms, " +
	"and unless it sets that key, only from a trim or a lowered retention on"
