package verify

import (
	"context"
	"fmt"
	"slices"
	"strings"
	"time"

	"strandline/internal/chans"
	"strandline/internal/cluster"
	"strandline/internal/peer"
	"strandline/metadata/image"
	"strandline/tiering/manifest"
	"strandline/tiering/remotelog"
)

const (
	verifyResultMethod = "verify.verdict"
	// broadcastTimeout bounds the wait for the other brokers to receive a verification's result.
	broadcastTimeout = 2 * time.Second
	// recheckInterval is how often the broker looks for findings that are due for another check.
	recheckInterval = 500 * time.Millisecond
	// recheckBytesPerSecond is the most bytes a second that the recheck of a finding reads.
	recheckBytesPerSecond = 20 << 20
)

func (f Finding) toRemoteFinding() remotelog.Finding {
	detail := strings.TrimSuffix(f.Detail, flushAdvice) // the status adds its own remedy
	var remedy string
	if f.Problem == MarksDeletion {
		detail, remedy = strings.TrimSuffix(detail, "; "+unmarkRemedy), unmarkRemedy
	}
	if f.inJournal {
		detail, remedy = strings.TrimSuffix(detail, "; "+journalRemedy), journalRemedy
	}
	return remotelog.Finding{
		Remedy:    remedy,
		Key:       f.Key,
		Partition: f.of,
		Segment:   f.segment,
		Withheld:  f.Problem == Unreadable,
		Problem:   fmt.Sprintf("`tier verify` has found a bad object, %q: %s (%s)", f.Key, f.Problem, detail),
	}
}

// result returns the verification's findings for broadcast. Unless complete is true, the result clears no earlier
// findings.
func (ve *verification) result(complete bool) (v remotelog.VerifyResult) {
	ve.mu.Lock()
	defer ve.mu.Unlock()
	for _, f := range ve.progress.Bad[:min(len(ve.progress.Bad), remotelog.MaxBadObjects)] {
		v.Bad = append(v.Bad, f.toRemoteFinding())
	}
	if complete && ve.progress.Skipped > 0 { // the findings of skipped objects must stay
		v.Keys = ve.reread
		return v
	}
	v.WholeStore = complete && ve.WholeStore
	if complete && !ve.WholeStore {
		for _, t := range ve.Topics {
			v.Topics = append(v.Topics, t.ID)
		}
	}
	return v
}

// broadcastResult sends a verification's result to all brokers (Y4).
func (s *Service) broadcastResult(v remotelog.VerifyResult, began time.Time) {
	v.Took = time.Since(began)
	s.cfg.Remote.ApplyVerifyResult(v)
	ctx, cancel := context.WithTimeout(s.ctx, broadcastTimeout)
	defer cancel()
	peer.AskAll(slices.All(s.cfg.Image().Brokers()), func(_ int, b *image.Broker) {
		if b.ID != s.cfg.Self {
			// Ignore errors: a broker that is down simply does not get the result.
			_, _ = peer.CallBroker[struct{}](ctx, s.cfg.Mesh, b.ID, verifyResultMethod, v)
		}
	})
}

// handleResult applies the result of another broker's verification.
func (s *Service) handleResult(_ context.Context, _ peer.Identity, v remotelog.VerifyResult) (struct{}, error) {
	s.cfg.Remote.ApplyVerifyResult(v)
	return struct{}{}, nil
}

// recheckLoop clears the findings whose objects have been repaired, until the service closes.
func (s *Service) recheckLoop() {
	r := &verification{Config: s.cfg}
	r.limit.SetRate(recheckBytesPerSecond)
	for chans.Sleep(s.ctx, recheckInterval) {
		for _, f := range s.cfg.Remote.FindingsToRecheck() {
			if _, err := s.recheckFinding(s.ctx, r, f); err != nil {
				s.cfg.Remote.RecheckLater(f.Key)
			}
		}
	}
}

// ConfirmFinding rereads an object that was reported as bad, and reports whether it is still in use and still bad. If
// not, it clears the finding on all brokers.
func (s *Service) ConfirmFinding(ctx context.Context, f remotelog.Finding) (bad bool, _ error) {
	return s.recheckFinding(ctx, &verification{Config: s.cfg}, f)
}

func (s *Service) recheckFinding(ctx context.Context, r *verification, f remotelog.Finding) (bad bool, _ error) {
	began := time.Now()
	found, err := r.recheck(ctx, f)
	bad = slices.ContainsFunc(found, func(b Finding) bool { return b.Key == f.Key })
	if bad || err != nil {
		return bad, err
	}
	if err := s.cfg.ConfirmPath(ctx); err != nil {
		s.clearOwnFinding(f, began)
		return false, err
	}
	s.broadcastResult(remotelog.VerifyResult{Keys: []string{f.Key}}, began)
	return false, nil
}

// clearOwnFinding clears the finding of an intact object on this broker alone, unless it holds local segments (Y5).
// Brokers with private stores never confirm their paths, and would otherwise keep the finding for good.
func (s *Service) clearOwnFinding(f remotelog.Finding, began time.Time) {
	if segment, _, err := s.cfg.Catalog.Find(f.Partition, f.Segment); err == nil && !segment.Repairable() {
		s.cfg.Remote.ApplyVerifyResult(remotelog.VerifyResult{Keys: []string{f.Key}, Took: time.Since(began)})
	}
}

// recheck reads the object of a finding again, with the checks of a verification.
func (ve *verification) recheck(ctx context.Context, f remotelog.Finding) (bad []Finding, err error) {
	if ve.layout, err = ve.Ownership.LayoutForReading(ctx); err != nil {
		return nil, err
	}
	store := &throttledStore{Store: ve.Store, run: ve}
	if f.Segment != (cluster.SegmentID{}) {
		segment, found, err := ve.Catalog.Find(f.Partition, f.Segment)
		if !found {
			return nil, err
		}
		return ve.checkSegment(ctx, store, f.Partition, segment)
	}
	if strings.HasPrefix(f.Key, ve.layout.JournalPrefix()) {
		return ve.recheckJournal(ctx, store, f.Key)
	}
	bad, err = ve.checkMetadataObject(ctx, store, f.Key, nil)
	if err != nil || len(bad) > 0 {
		return bad, err
	}
	if _, kind, _ := ve.layout.ParseKey(f.Key); kind != manifest.RunObject {
		return ve.recheckExpected(ctx, f.Key)
	}
	// Only the latest manifest tells whether a run object is missing.
	stored, err := manifest.Writer{Store: ve.Store, Layout: ve.layout}.List(ctx, f.Partition)
	if err != nil || len(stored) == 0 {
		return nil, err
	}
	return ve.checkMetadataObject(ctx, store, stored[len(stored)-1].Key, nil)
}
