package quorum_test

import (
	"fmt"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"

	"strandline/internal/disk/disktest"
	"strandline/metadata/quorum"
)

func TestAShortOutageCausesNoElection(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		n := newNetwork()
		voters := []quorum.Server{{ID: "1-a", Voter: true}, {ID: "2-b", Voter: true}, {ID: "3-c", Voter: true}}
		var members []*member
		for i, v := range voters {
			m := startMember(t, n, disktest.NewCrash(uint64(i)), v.ID, voters)
			defer m.q.Close()
			members = append(members, m)
		}
		leader := leaderOf(t, members...)
		before, _ := leader.q.Leadership()
		for range 20 {
			n.setCut(leader.id, true)
			time.Sleep(200 * time.Millisecond) // the gap between heartbeats is up to 240 ms longer
			n.setCut(leader.id, false)
			time.Sleep(time.Second)
		}
		after, _ := leader.q.Leadership()
		require.Equal(t, before, after)
	})
}

func TestRequestsThatWaitForNewsDelayNoCommand(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		n := newNetwork()
		voters := []quorum.Server{{ID: "1-a", Voter: true}, {ID: "2-b", Voter: true}, {ID: "3-c", Voter: true}}
		var members []*member
		for i, v := range voters {
			m := startMember(t, n, disktest.NewCrash(uint64(i)), v.ID, voters)
			defer m.q.Close()
			members = append(members, m)
		}
		leader := leaderOf(t, members...)
		for i := range 20 {
			time.Sleep(time.Duration(i) * 37 * time.Millisecond)
			began := time.Now()
			propose(t, leader.q, fmt.Sprint(i))
			require.Zero(t, time.Since(began))
			time.Sleep(2 * quorum.DefaultTimers.Commit)
			synctest.Wait()
			for _, m := range members {
				require.Equal(t, leader.c.commands(), m.c.commands())
			}
		}
	})
}
