package status

import (
	"testing"
	"testing/synctest"
	"time"
	"weak"

	"github.com/stretchr/testify/require"

	"strandline/admin/report"
	"strandline/broker/partition"
	"strandline/internal/cluster"
)

func TestTrafficIsMeasuredSinceThePreviousRequest(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		busy, idle := cluster.TopicID{1}, cluster.TopicID{2}
		replica, quiet, opened := new(partition.Partition), new(partition.Partition), time.Now()
		read := func() trafficCounts {
			ms := time.Since(opened).Milliseconds()
			return trafficCounts{weak.Make(replica): {busy, ms, 3 * ms}, weak.Make(quiet): {idle, 70, 70}}
		}
		var m trafficMeter
		waited := func() time.Duration {
			began := time.Now()
			require.Equal(t, map[string]report.Rate{busy.String(): {In: 1000, Out: 3000}}, m.measure(read))
			return time.Since(began)
		}
		require.Equal(t, trafficWindowMin, waited(), "the first request")
		require.Zero(t, waited(), "a second caller at the same time")
		time.Sleep(4 * time.Second)
		require.Zero(t, waited())
		replica, opened = new(partition.Partition), time.Now()
		time.Sleep(2 * time.Second)
		require.Zero(t, waited(), "the counters of a reopened replica start again")
		time.Sleep(time.Hour)
		require.Equal(t, trafficWindowMin, waited(), "an old reading says nothing about now")
	})
}

func TestAWriteEachSecondAlwaysShows(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		topic := cluster.TopicID{1}
		replica := weak.Make(new(partition.Partition))
		read := func() trafficCounts { return trafficCounts{replica: {topic: topic, in: 100 * time.Now().Unix()}} }
		var m trafficMeter
		for _, pause := range []time.Duration{600 * time.Millisecond, time.Minute + 130*time.Millisecond} {
			for range 20 {
				time.Sleep(pause)
				require.InDelta(t, 100, m.measure(read)[topic.String()].In, 50)
			}
		}
	})
}
