package replicas

import (
	"testing"
	"testing/synctest"

	"github.com/stretchr/testify/require"

	"strandline/internal/disk/disktest"
)

func TestRoomCountsUploadedSegmentsButNotTheReserve(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		ctl, remote := newController(t), &tier{}
		n := tieredNode(t, &fillableDisk{FS: disktest.NewCrash(1)}, ctl, remote)
		defer n.stop()
		topic := ctl.create("t", 1, map[string]string{"remote.storage.enable": "true"})
		n.sealSegments(topic, 3)
		pass()
		space, p := n.m.Space, n.get(topic, 0)
		free := space.dirs[0].freeBytes.Load() - space.reserve
		require.Positive(t, space.reserve)
		require.True(t, space.HasRoom(free))
		require.False(t, space.HasRoom(free+1))

		remote.set(p.LogEndOffset())
		pass()
		require.Positive(t, p.LocalBytes())
		require.True(t, space.HasRoom(free+p.LocalBytes()))
		require.False(t, space.HasRoom(free+p.LocalBytes()+1))
	})
}
