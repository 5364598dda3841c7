package backup

import (
	"testing"

	"github.com/stretchr/testify/require"

	"strandline/tiering/manifest"
	"strandline/tiering/objstore"
	"strandline/tiering/objstore/mem"
)

func TestTheThreeNewestVersionsStay(t *testing.T) {
	store := mem.New()
	layout := manifest.Layout{Store: store.Location(), Location: "loc"}
	var w Writer
	w.cfg.Store = store
	var series seriesState
	var written []string
	for sequence := range uint64(5) {
		name := ObjectName{Sequence: sequence}
		_, err := store.Put(t.Context(), name.Key(layout), objstore.NewBytesBody([]byte("x")), objstore.PutOptions{})
		require.NoError(t, err)
		written = append(written, name.Key(layout))
		series.names = append(series.names, name)
		w.deleteOldBackupVersions(t.Context(), layout, &series)

		var stored []string
		for info, err := range store.List(t.Context(), "", "") {
			require.NoError(t, err)
			stored = append(stored, info.Key)
		}
		require.Equal(t, written[max(0, len(written)-3):], stored)
	}
}
