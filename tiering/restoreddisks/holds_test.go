package restoreddisks

import (
	"testing"

	"github.com/stretchr/testify/require"

	"strandline/metadata/command"
	"strandline/metadata/config"
	"strandline/metadata/image"
	"strandline/metadata/request"
)

func TestAClusterWithoutAStoreIsOnlyToldToResume(t *testing.T) {
	meta := newFakeMetadata(t)
	meta.do(image.RestoreRecords(1, request.RestoreNoticed)...)
	broker := &config.Broker{}
	require.Contains(t, DeletionHold(meta.img, broker).Remedy, "tier recover", "a lone broker has a default store")

	meta.do(command.NodeRegistered{Node: request.Node{ID: 1}})
	require.Equal(
		t,
		"check the topics' retention, and run `strandline tier resume`",
		DeletionHold(meta.img, broker).Remedy,
	)

	broker.Store.Explicit = true
	require.Contains(t, DeletionHold(meta.img, broker).Remedy, "tier recover")
}
