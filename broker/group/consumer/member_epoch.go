package consumer

import (
	"fmt"

	"strandline/broker/group"
)

// MemberEpoch decodes the member epoch from the value of a group.ConsumerCurrentAssignmentRecord, without loading the
// group. Errors: group.ErrMalformedRecord, group.ErrUnknownRecord.
func MemberEpoch(value []byte) (int32, error) {
	v, err := decodeValue(recordCurrentAssignment, value)
	if err != nil {
		return 0, err
	}
	current, ok := v.(currentAssignmentValue)
	if !ok {
		return 0, fmt.Errorf("%w: no assignment", group.ErrMalformedRecord)
	}
	return current.Epoch, nil
}
