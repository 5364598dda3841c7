package metaprops

import (
	"testing"

	"github.com/stretchr/testify/require"

	"strandline/internal/cluster"
)

func FuzzProperties(f *testing.F) {
	f.Add(Properties{Format: NewestFormat, NodeID: 1, ClusterID: "c", DirectoryID: cluster.NewDirectoryID()}.Encode())
	f.Add([]byte("# comment\nversion = 1\nbroker.id=7\nother=x"))
	f.Add([]byte("strandline.format=x"))
	f.Fuzz(func(t *testing.T, b []byte) {
		p, err := Parse(b)
		if err != nil || p.Format != NewestFormat || p.Version != "1" {
			return
		}
		again, err := Parse(p.Encode())
		require.NoError(t, err)
		require.Equal(t, p, again)
	})
}
