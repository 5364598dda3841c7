package metadatarepair

import (
	"log/slog"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"strandline/internal/cluster"
	"strandline/tiering/manifest"
	"strandline/tiering/objstore"
	"strandline/tiering/objstore/mem"
)

func TestAnUnknownTopicsRecoveryIsAdvisedBeforeItsDeletion(t *testing.T) {
	var log strings.Builder
	r := &Repairer{cfg: Config{Logger: slog.New(slog.NewTextHandler(&log, nil))}}
	tp := cluster.TopicPartition{Topic: cluster.TopicID{1}}
	r.reportUnknownTopic(t.Context(), manifest.Writer{Store: mem.New()}, tp, objstore.Info{Key: "0.seg"})
	require.Regexp(t, "tier recover --topic "+tp.Topic.String()+".*no copy of this broker uses them, delete the objects",
		log.String())
}
