package api

import (
	"testing"

	"github.com/prometheus/client_golang/prometheus"
	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"
)

func TestEveryAPIAndCodeCanBeCounted(t *testing.T) {
	h := New(Config{Errors: NewErrorCounts(prometheus.NewRegistry())})
	defer h.Close()
	for _, api := range Supported() {
		require.NotEmpty(t, h.errorFields[api.Key], api.Name)
	}
	for _, c := range errorCodes {
		require.Equal(t, c.code, kerr.TypedErrorForCode(c.code).Code)
	}
	good := &kmsg.MetadataResponse{
		Topics: []kmsg.MetadataResponseTopic{{Partitions: make([]kmsg.MetadataResponseTopicPartition, 9)}},
	}
	require.Zero(t, testing.AllocsPerRun(100, func() { h.recordErrors(&call{}, nil, good) }))
}
