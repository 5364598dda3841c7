package location

import (
	"encoding/json"
	"errors"
	"fmt"
	"maps"
	"math"
	"slices"
	"time"

	"strandline/metadata/image"
	"strandline/tiering/manifest"
)

// ErrClaimedByDiskCopy means that another process with this broker's identity uses the location. One of the two
// processes runs on a copy of the other's disks.
var ErrClaimedByDiskCopy = errors.New("a copy of this broker's disks uses the object store")

// ErrClaimUncertain means that this process cannot currently rule out that another process uses the location. The
// condition is temporary, unless Ownership.RenewalFailure returns an error.
var ErrClaimUncertain = errors.New("it is not certain that this broker alone uses the object store")

// ErrAwaitsClaim is the ErrClaimUncertain of the ordinary wait for a claim after a start, which ends by itself. It is
// no fault to report. A wait that outlasts its time gives a plain ErrClaimUncertain.
var ErrAwaitsClaim = fmt.Errorf("%w yet", ErrClaimUncertain)

// Claim is the content of a claim object. It states that a process of a broker
// uses the location.
type Claim struct {
	Format    int    `json:"format"`
	ClusterID string `json:"clusterId"`
	Broker    int32  `json:"broker"`
	// Number orders the claims of a broker; only the highest is valid.
	Number uint64 `json:"number"`
	// Incarnation is a random id of the process.
	Incarnation string `json:"incarnation"`
	// Renewals counts how often the process has renewed this claim.
	Renewals uint64 `json:"renewals"`
	// Released says that the process has stopped and will not write or delete.
	Released  bool  `json:"released"`
	RenewedMs int64 `json:"renewedMs"`
	// IntervalMs is the time between renewals; 0: at most LeaseIntervalMax.
	IntervalMs int64 `json:"intervalMs,omitempty"`
	// Metadata is how far the metadata had got at the last renewal. Release 0.7 leaves it out.
	Metadata image.HistoryPoint `json:"metadata,omitzero"`
}

// same reports whether c and other are the same claim, perhaps at different renewals.
func (c Claim) same(other Claim) bool {
	return c.Number == other.Number && c.Incarnation == other.Incarnation
}

// DecodeClaim reads a claim object.
func DecodeClaim(key string, b []byte) (Claim, error) {
	var c Claim
	if err := json.Unmarshal(b, &c); err != nil {
		return Claim{}, &manifest.CorruptError{Key: key, Reason: "not a claim object: " + err.Error()}
	}
	switch {
	case c.Format > formatVersion:
		return Claim{}, fmt.Errorf("%q has format %d, this release knows %d: %w",
			key, c.Format, formatVersion, manifest.ErrVersion)
	case c.Format != formatVersion, c.ClusterID == "", c.Number == 0, c.Number > manifest.CounterMax, c.Incarnation == "",
		c.IntervalMs < 0, c.IntervalMs > math.MaxInt32: // such an interval could cancel the wait before a takeover
		return Claim{}, &manifest.CorruptError{Key: key, Reason: "not a claim object"}
	}
	return c, nil
}

// incarnationsKept bounds the process ids that a claimRecord keeps for a location.
const incarnationsKept = 16

// claimRecord is the content of remote-claim.json. For each location id, it lists the ids of the processes that have
// run on this broker's disks, latest last. A process adds its id before it writes a claim.
type claimRecord struct {
	Format       int                 `json:"format"`
	Incarnations map[string][]string `json:"incarnations"`
}

func decodeClaimRecord(b []byte) (claimRecord, error) {
	r := claimRecord{Format: formatVersion, Incarnations: map[string][]string{}}
	if len(b) == 0 {
		return r, nil
	}
	err := json.Unmarshal(b, &r)
	if err == nil && r.Format != formatVersion {
		err = fmt.Errorf("format %d, this release knows %d", r.Format, formatVersion)
	}
	if r.Incarnations == nil {
		r.Incarnations = map[string][]string{}
	}
	return r, err
}

// withIncarnation returns a copy of the record that also lists the given process.
func (r claimRecord) withIncarnation(location, incarnation string) claimRecord {
	known := slices.DeleteFunc(slices.Clone(r.Incarnations[location]), func(s string) bool { return s == incarnation })
	known = append(known, incarnation)
	next := claimRecord{Format: formatVersion, Incarnations: map[string][]string{}}
	maps.Copy(next.Incarnations, r.Incarnations)
	next.Incarnations[location] = known[max(0, len(known)-incarnationsKept):]
	return next
}

// mergeClaimRecords merges two encoded claimRecords: the main file (record) and its copy in a log directory (mirror).
// If record is damaged, it returns mirror. An unreadable mirror is ignored.
func mergeClaimRecords(record, mirror []byte) []byte {
	r, err := decodeClaimRecord(record)
	m, merr := decodeClaimRecord(mirror)
	if !json.Valid(record) && merr == nil && len(mirror) > 0 {
		return mirror
	}
	if err != nil || merr != nil {
		return record
	}
	for location, incarnations := range m.Incarnations {
		known := r.Incarnations[location]
		r.Incarnations[location] = append(known,
			slices.DeleteFunc(incarnations, func(s string) bool { return slices.Contains(known, s) })...)
	}
	merged, err := json.Marshal(r)
	if err != nil {
		return record
	}
	return merged
}

// claimDecision is what a starting process concludes from its broker's latest claim to the store.
type claimDecision int8

const (
	claimFree      claimDecision = iota // no process uses the location
	claimMayBeLive                      // the claim's process may still be running
	claimTakenOver                      // a process that never ran on this disk holds the claim
	claimLive                           // the claim's process was seen to renew it
)

// classifyLatestClaim classifies the latest claim, which may be nil. known lists the processes
// that ran on this disk. A disk never runs two processes at once, so a released claim
// of a known process has ended. known is empty if the disk predates claims, or if the
// operator removed its record to take the store over.
func classifyLatestClaim(last *Claim, known []string) claimDecision {
	switch {
	case last == nil:
		return claimFree
	case len(known) > 0 && !slices.Contains(known, last.Incarnation):
		return claimTakenOver
	case last.Released:
		return claimFree
	}
	return claimMayBeLive
}

// renewalsProvingLiveness is how many changes of a claim prove that its process runs.
// A process that was killed may have left one request that arrives late.
const renewalsProvingLiveness = 2

// claimWatch holds a starting process's observations of an unreleased claim.
type claimWatch struct {
	seen    Claim
	changes int
	// beganMs is when the watch began. A renewal sent before then may be a delayed request from a dead process, so it
	// restarts the wait but does not prove that the process is alive.
	beganMs int64
	since   time.Time // when the claim last changed, by this process's clock
}

// observe records the latest claim, which may be nil, and decides whether its process still runs.
func (w *claimWatch) observe(last *Claim, now time.Time, takeoverWait time.Duration) claimDecision {
	switch {
	case last != nil && !last.same(w.seen):
		return claimTakenOver
	case last != nil && last.Released:
		return claimFree
	case last != nil && last.Renewals != w.seen.Renewals:
		w.seen, w.since = *last, now
		if last.RenewedMs >= w.beganMs {
			w.changes++
		}
		if w.changes >= renewalsProvingLiveness {
			return claimLive
		}
	case now.Sub(w.since) > takeoverWait:
		return claimFree
	}
	return claimMayBeLive
}
