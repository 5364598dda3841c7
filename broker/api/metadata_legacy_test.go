package api_test

import (
	"testing"
	"time"

	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"strandline/metadata/config"
)

func TestCodeOfATopicThatIsBeingCreated(t *testing.T) {
	for _, c := range []struct {
		name                  string
		legacy, auto, allowed bool
		version               int16
		want                  error
	}{
		{"legacy, the oldest version", true, true, true, 0, kerr.LeaderNotAvailable},
		{"legacy, a new version", true, true, true, 12, kerr.LeaderNotAvailable},
		{"legacy, the client forbids creation", true, true, false, 4, kerr.UnknownTopicOrPartition},
		{"legacy, the broker forbids creation", true, false, true, 0, kerr.UnknownTopicOrPartition},
		{"not legacy", false, true, true, 0, kerr.UnknownTopicOrPartition},
	} {
		t.Run(c.name, func(t *testing.T) {
			client := newKit(t, func(b *config.Broker) { b.LegacyClients, b.AutoCreateTopics = c.legacy, c.auto }).dial()
			answer := func() error {
				req := &kmsg.MetadataRequest{Topics: []kmsg.MetadataRequestTopic{{Topic: new("t")}}, AllowAutoTopicCreation: c.allowed}
				return kerr.ErrorForCode(ask[*kmsg.MetadataResponse](client, req, c.version).Topics[0].ErrorCode)
			}
			err := answer()
			require.ErrorIs(t, err, c.want)
			for start := time.Now(); c.auto && c.allowed && err != nil; err = answer() {
				require.ErrorIs(t, err, c.want)
				require.Less(t, time.Since(start), patience, "the topic is never created")
			}
		})
	}
}
