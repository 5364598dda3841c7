package status

import (
	"slices"
	"strings"

	"strandline/broker/admin"
	"strandline/internal/cluster"
	"strandline/tiering/archive"
)

// The words for the tier in /readyz.
const (
	tierStarting = "starting"
	tierOff      = "off"
	tierOK       = "ok"
	tierDegraded = "degraded"
)

// Check reports whether a part is ready, and why not.
type Check func() (ok bool, reasons []string)

// Readiness is the answer of /readyz.
func (r *Reporter) Readiness() admin.Readiness {
	if reason := r.Meta.Waiting(); reason != "" {
		return admin.Readiness{Reasons: []string{reason}, Tier: tierStarting}
	}
	if !r.Serving() {
		return admin.Readiness{Reasons: []string{"the broker is starting or stopping"}, Tier: tierStarting}
	}
	state := admin.Readiness{Ready: true, Reasons: []string{}, Tier: r.tierWord()}
	note := func(ok bool, reasons []string) {
		state.Ready, state.Reasons = state.Ready && ok, append(state.Reasons, reasons...)
	}
	switch hung := r.Disks.Hung(); {
	case len(hung) > 0: // the checks below might wait for that disk
		note(false, []string{"disk: calls to " + strings.Join(hung, " and ") + " do not return; check the volume and the kernel's log"})
	case r.Parts == nil:
		if leader, _ := r.Meta.Controller(); leader == cluster.NoBroker {
			note(false, []string{"the metadata quorum has no leader"})
		}
	default:
		for _, check := range []Check{r.Parts.Lifecycle.Ready, r.Replicas.Ready, r.Replicas.Space.Writable, r.Parts.CoordinatorsReady} {
			note(check())
		}
		if state.Ready && r.Parts.LeadershipReady != nil {
			note(r.Parts.LeadershipReady())
		}
	}
	return state
}

func (r *Reporter) tierWord() string {
	switch p := r.Parts; {
	case p == nil || p.Gate.TierIsOff():
		return tierOff
	case p.Gate.Problem() != nil, p.Ownership.RenewalFailure() != nil, p.Withheld() != nil:
		return tierDegraded
	case p.Archiver.Store().OK:
		return tierOK
	case p.Archiver.Store().LastError != "":
		return tierDegraded
	}
	return tierStarting
}

// storeStatus adds the comparison with the other brokers to the store's health.
func (r *Reporter) storeStatus() archive.StoreStatus {
	s := r.Parts.Archiver.Store()
	switch problem := r.Parts.Gate.Problem(); {
	case problem == nil:
	case r.Parts.Gate.InUse():
		s.OK, s.LastError = false, problem.Error()
	default:
		s.Warnings = append(slices.Clone(s.Warnings), problem.Error())
	}
	return s
}
