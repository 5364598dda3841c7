package serve

import (
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"

	"strandline/internal/cluster"
	"strandline/internal/due"
	"strandline/metadata/config"
)

// An attached node never visits these queues, so they would keep each topic that it has ever had.
func TestOnlyPartsThatStartHaveQueuesThatFill(t *testing.T) {
	for key, fills := range map[string]bool{"remote.store.url": true, config.AttachURLKey: false} {
		t.Run(key, func(t *testing.T) {
			n := startNodeWithStore(t, key, "file://"+t.TempDir())
			queue := n.newTierWorkQueue()
			_, address, _ := strings.Cut(n.Listeners()[0], "://")
			client, err := kgo.NewClient(kgo.SeedBrokers(address))
			require.NoError(t, err)
			defer client.Close()
			_, err = kadm.NewClient(client).CreateTopic(t.Context(), 1, 1, nil, "t")
			require.NoError(t, err)
			require.NoError(t, client.ProduceSync(t.Context(), &kgo.Record{Topic: "t"}).FirstErr())

			filled := false
			queue.Visit(time.Now(), func(cluster.TopicPartition) time.Time {
				filled = true
				return due.Never
			})
			require.Equal(t, fills, filled)
		})
	}
}
