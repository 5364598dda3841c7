package process

import (
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"strandline/integration/kit"
)

func TestTheDefaultFolderIsNotCalledABackup(t *testing.T) {
	t.Parallel()
	s := kit.New(t, t.TempDir(), map[string]string{"rsm.config.storage.s3.bucket.name": "events"})
	s.MustStart()
	require.Equal(t, 1, strings.Count(s.Log(), "set remote.store.url=s3://events/"))
	sh := shell{s, t}
	sh.does("", "topic", "create", "t", "--config", "remote.storage.enable=true")
	require.Contains(t, sh.does("", "tier", "status"), "would lose every record")
	_, page := s.Get("/console/tier")
	require.Contains(t, page, "would lose <strong>every record")
}
