package source

import (
	"testing"

	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"
)

func TestAnOmittedPartitionPointsToTheTier(t *testing.T) {
	_, err := batchIn(&kmsg.FetchResponse{ThrottleMillis: 1}, 7)
	require.ErrorContains(t, err, "tier status")
	_, err = batchIn(&kmsg.FetchResponse{ErrorCode: kerr.UnknownServerError.Code}, 7)
	require.ErrorIs(t, err, kerr.UnknownServerError)
}
