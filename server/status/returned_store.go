package status

import (
	"slices"

	"strandline/admin/report"
	"strandline/internal/finding"
	"strandline/tiering/location"
)

// Each part of the tier keeps its last error until its next attempt. The error of an unmounted store says how to give
// that store up, so no report may show it once the store is back.

var storeHasReturned = finding.OfCause("store-has-returned",
	"the store's directory was empty at the start, and has its objects again; work goes on by itself")

// isOutdated reports whether a code says that the store is not mounted, although it has returned.
func (r *Reporter) isOutdated(code finding.Code) bool {
	return code == location.CodeUnmounted && r.Parts.Guard.StoreHasReturned()
}

// updated returns the finding of a part's last error, or storeHasReturned if that is outdated.
func (r *Reporter) updated(f finding.Finding) finding.Finding {
	if r.isOutdated(f.Cause) {
		return storeHasReturned
	}
	return f
}

func (r *Reporter) withoutOutdated(holds report.Holds) report.Holds {
	return slices.DeleteFunc(
		holds,
		func(h report.Hold) bool { return r.isOutdated(h.Code) || r.isOutdated(h.ReasonCause) },
	)
}
