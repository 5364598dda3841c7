package node_test

import (
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"

	"strandline/internal/cluster"
)

func TestTheControllersOwnReasonReachesTheOtherVoters(t *testing.T) {
	onFarm(t, func(t *testing.T, f *farm, a, b, c *machine) {
		f.up(a, b, c)
		leader, _ := c.Controller()
		require.EqualValues(t, 1, leader)
		a.ReportStop("its disk is read-only")
		a.stop()
		synctest.Wait()
		require.Equal(t, map[cluster.BrokerID]string{1: "its disk is read-only"}, b.StopReasons())
		require.Contains(t, b.log.String(), `level=WARN msg="another node stops because of an error" broker=1 reason=`)
	})
}

func TestAStopsReasonEndsWithTheNextStart(t *testing.T) {
	onFarm(t, func(t *testing.T, f *farm, a, b, c *machine) {
		f.up(a, b, c)
		c.ReportStop("an error")
		c.stop()
		synctest.Wait()
		require.Len(t, a.StopReasons(), 1)
		f.up(c)
		time.Sleep(2 * time.Second)
		c.stop()
		require.Empty(t, a.StopReasons(), "this stop was planned")
	})
}

func TestASilentVoterDelaysNoStop(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		tr := startTrio(t)
		tr.b.host.Freeze()
		defer tr.b.host.Thaw()
		began := time.Now()
		tr.a.ReportStop("an error")
		require.NoError(t, tr.a.Close())
		require.Less(t, time.Since(began), 100*time.Millisecond)
		require.Len(t, tr.boss.StopReasons(), 1)
	})
}
