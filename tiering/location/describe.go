package location

import (
	"errors"

	"strandline/internal/finding"
	"strandline/internal/hold"
	"strandline/tiering/objstore"
)

// Codes of the findings that Describe and DescribeOutage return.
const (
	// CodeOtherError marks an error that has no code of its own.
	CodeOtherError finding.Code = "tiering-error"
	// CodeOtherOwner marks an ErrOwnedByOtherCluster.
	CodeOtherOwner finding.Code = "owner-is-another-cluster"

	codeNotRenewed  finding.Code = "claim-cannot-be-renewed"
	codeOtherOutage finding.Code = "store-cannot-be-used"
)

// locationFaults are the errors of this package that concern the whole store. Their codes differ from those of the
// holds that they cause, because such a hold says more than its error.
var locationFaults = []struct {
	err  error
	code finding.Code
}{
	{ErrOwnedByOtherCluster, CodeOtherOwner},
	{ErrClaimedByDiskCopy, "claim-is-taken-by-a-copy"},
	{ErrClaimUncertain, "claim-is-uncertain"},
	{ErrNotTheSource, "store-is-not-the-source"},
}

// Describe words an error of any work in the store for a status report. The finding has a Cause if the fault concerns
// the whole store. For nil, it is zero.
func Describe(err error) finding.Finding {
	if err == nil {
		return finding.Finding{}
	}
	if h := hold.Of(err); h != nil {
		f := h.Finding()
		f.Text = err.Error()
		return f
	}
	if renewal, ok := errors.AsType[*renewalError](err); ok {
		return renewal.finding()
	}
	if cause := faultCode(err); cause != "" {
		return finding.OfCause(cause, objstore.Summary(err))
	}
	return finding.Finding{Code: CodeOtherError, Text: objstore.Summary(err)}
}

// DescribeOutage is Describe for the error that keeps a broker from using its store. That always has a Cause.
func DescribeOutage(err error) finding.Finding {
	f := Describe(err)
	if err != nil && f.Cause == "" {
		return finding.OfCause(codeOtherOutage, f.Text)
	}
	return f
}

func faultCode(err error) finding.Code {
	if code := objstore.FaultCode(err); code != "" {
		return code
	}
	for _, fault := range locationFaults {
		if errors.Is(err, fault.err) {
			return fault.code
		}
	}
	if isDamagedOwnerOrClaim(err) {
		return "owner-or-claim-is-damaged"
	}
	return ""
}
