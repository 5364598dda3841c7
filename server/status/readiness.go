package status

import (
	"slices"
	"strings"

	"strandline/admin/report"
	"strandline/internal/cluster"
	"strandline/internal/finding"
	"strandline/server/admin"
	"strandline/tiering/archive"
)

// The states of the tier that /readyz reports.
const (
	tierStarting = "starting"
	tierOff      = "off"
	tierOK       = "ok"
	tierDegraded = "degraded"
)

// ReadinessCheck reports whether a part is ready, and why not.
type ReadinessCheck func() (ok bool, reasons []string)

func findingsOf(code finding.Code, texts ...string) (all []finding.Finding) {
	for _, text := range texts {
		all = append(all, finding.Finding{Code: code, Text: text})
	}
	return all
}

func hideEveryTopic(string) bool { return true }

// Readiness returns the response of /readyz. That endpoint needs no login, so with ACLs enabled, error texts that might
// name a topic are withheld once the broker is serving.
func (r *Reporter) Readiness() admin.Readiness {
	state, found := r.readiness()
	if r.aclEnforcement() == report.Enforced {
		found = finding.Filter(hideEveryTopic).RedactAll(found)
	}
	state.Reasons = finding.Texts(found)
	return state
}

// ShowStartObstacle sets what readiness says while a start waits, or clears it with "". It must name no topic.
func (r *Reporter) ShowStartObstacle(text string) { r.startObstacle.Store(&text) }

// readiness returns the node's readiness, with its reasons as unredacted findings.
func (r *Reporter) readiness() (state admin.Readiness, found []finding.Finding) {
	if reason := r.Meta.Waiting(); reason != "" {
		return admin.Readiness{Tier: tierStarting}, []finding.Finding{{
			Code:  "waiting-for-the-quorum",
			Text:  reason,
			Fixed: true,
		}}
	}
	if !r.Serving() {
		text := "the broker is starting or stopping"
		if obstacle := r.startObstacle.Load(); obstacle != nil && *obstacle != "" {
			text = "the broker is starting: " + *obstacle
		}
		return admin.Readiness{
			Tier: tierStarting,
		}, []finding.Finding{
			{Code: "starting-or-stopping", Text: text, Fixed: true},
		}
	}
	state = admin.Readiness{Ready: true, Tier: r.tierState()}
	note := func(code finding.Code, check ReadinessCheck) {
		ok, reasons := check()
		state.Ready, found = state.Ready && ok, append(found, findingsOf(code, reasons...)...)
	}
	switch hung := r.Disks.HungDirs(); {
	case len(hung) > 0: // the checks below might wait for that disk
		state.Ready, found = false, findingsOf("disk-hangs",
			"disk: calls to "+strings.Join(hung, " and ")+" do not return; check the volume and the kernel's log")
	case r.Parts == nil:
		if leader, _ := r.Meta.Controller(); leader == cluster.NoBroker {
			state.Ready, found = false, findingsOf("quorum-has-no-leader", "the metadata quorum has no leader")
		}
	default:
		note("broker-is-not-active", r.Parts.Lifecycle.Ready)
		ok, replicas := r.Replicas.Ready()
		state.Ready, found = state.Ready && ok, append(found, replicas...)
		note(report.CodeDirectoryFull, r.Replicas.Space.Writable)
		note("coordinators-are-not-ready", r.Parts.CoordinatorsReady)
		if state.Ready && r.Parts.LeadershipReady != nil {
			note("leadership-is-not-settled", r.Parts.LeadershipReady)
		}
	}
	return state, found
}

func (r *Reporter) tierState() string {
	switch p := r.Parts; {
	case p == nil || p.Gate.TierIsOff() || p.Ownership.Dormant():
		return tierOff
	case p.Gate.Problem() != nil, p.Ownership.RenewalFailure() != nil, p.Guard.Problem() != nil:
		return tierDegraded
	case r.ownStoreStatus().OK:
		return tierOK
	case r.ownStoreStatus().LastError.Text != "":
		return tierDegraded
	}
	return tierStarting
}

// storeStatus returns the object store's health, including whether the brokers use the same store.
func (r *Reporter) storeStatus() archive.StoreStatus {
	s := r.ownStoreStatus()
	s.LastError = r.updated(s.LastError)
	switch problem := r.Parts.Gate.Problem(); {
	case problem == nil:
	case r.Parts.Gate.InUse():
		s.OK, s.LastError = false, finding.Finding{Code: report.CodeStoresDiffer, Text: problem.Error()}
	default:
		s.Warnings = slices.Concat(s.Warnings, findingsOf(report.CodeStoresDiffer, problem.Error()))
	}
	return s
}
