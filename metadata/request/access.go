package request

import "strandline/metadata/access"

// ChangeAccess changes ACLs, SCRAM credentials and client quotas. The answer is an
// AccessChanged. A large request takes several commands, and after ErrOutcomeUnknown only
// some of them may have been applied. The changes that take rights away come first.
type ChangeAccess struct {
	// Rows are the entries to store or delete. If several have the same key, the last wins.
	Rows []access.Row
	// DeleteACLs deletes the existing ACLs that match any of the filters. The filters are evaluated before Rows is
	// applied.
	DeleteACLs []access.Filter
	// Seed marks Rows as the initial users. They are ignored if the cluster has had initial
	// users, or has any credential.
	Seed bool
	// Restore marks Rows as coming from an export, which may be out of date. Those that were deleted during the
	// unfinished recovery are left out.
	Restore bool
}

// AccessChanged answers ChangeAccess.
type AccessChanged struct {
	// Changed says for each row whether it differed from the stored one.
	Changed []bool
	// Replaced holds the stored rows that the changed ones have replaced, with a deletion where there was none. It is
	// omitted for a restore.
	Replaced []access.Row
	// Deleted holds the ACLs that each filter matched.
	Deleted [][]access.ACL
}

func (ChangeAccess) isRequest() {}
