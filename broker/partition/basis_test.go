package partition

import (
	"slices"
	"testing"

	"github.com/stretchr/testify/require"

	"strandline/broker/storage/locallog"
	"strandline/internal/cluster"
	"strandline/internal/disk/disktest"
	"strandline/metadata/config"
)

// withCompactedTrio gives all members the offsets 0 to 2. Only a has 3 and 4, because of which it has removed 0.
func withCompactedTrio(t *testing.T, test func(t *testing.T, c *trio, a, b, z *member)) {
	settings := testSettings()
	settings.CleanupPolicy = config.CleanupCompact
	withTrio(t, settings, func(t *testing.T, c *trio, a, b, z *member) {
		for range 3 {
			c.write(a, 1)
		}
		c.settle()
		kept := c.content(a, 1)
		c.setISR(a.id)
		c.tellAll()
		require.NoError(t, a.Roll())
		c.write(a, 2)
		require.NoError(t, a.Roll())
		a.flushers.Wait()
		rw, err := a.log.raw().BeginRewrite(0, 3)
		require.NoError(t, err)
		require.NoError(t, rw.Append(kept))
		rw.RelyOn(5)
		require.NoError(t, a.InstallRewrite(rw, 0))
		test(t, c, a, b, z)
	})
}

func TestFollowerThatLosesItsCompactionBasisCopiesTheLogAgain(t *testing.T) {
	for _, written := range []int{0, 1, 4} { // the new leader's log ends at the cut, inside the basis and past it
		for fetches := range 4 {
			for _, upgraded := range []bool{false, true} {
				withCompactedTrio(t, func(t *testing.T, c *trio, a, b, _ *member) {
					if upgraded {
						require.NoError(t, a.fs.Remove(dir+"/"+locallog.BasisName))
						c.open(a, a.crash.Kill(), a.checkpoint())
					}
					c.elect(b.id, b.id)
					c.tellAll()
					for range written {
						c.write(b, 1)
					}
					c.fetch(fetches, a)
					require.Empty(t, c.proposals, "it rejoins only after the copy")
					c.open(a, a.crash.Kill(), a.checkpoint())
					c.settle()
					require.Equal(t, c.content(b, 0), c.content(a, 0))
				})
			}
		}
	}
}

func TestCopyOfACompactedLogHasItsBasis(t *testing.T) {
	for fetches := 1; fetches <= 3; fetches++ { // the copy ends before, at and past the next leader's end
		withCompactedTrio(t, func(t *testing.T, c *trio, _, b, z *member) {
			c.open(z, disktest.NewCrash(1), Checkpoints{})
			c.tell(z)
			for range fetches {
				c.ask(z, 1)
				require.NoError(t, z.arrive())
			}
			c.elect(b.id, b.id)
			c.settle()
			require.Equal(t, c.content(b, 0), c.content(z, 0))
		})
	}
}

func TestTruncationThatSparesTheBasisKeepsTheLog(t *testing.T) {
	withCompactedTrio(t, func(t *testing.T, c *trio, a, b, _ *member) {
		c.fetch(1, b)
		c.write(a, 1)
		c.elect(b.id, b.id)
		c.settle()
		require.Equal(t, c.content(b, 1), c.content(a, 0))
	})
}

func TestTruncationInACompactionGapKeepsTheLog(t *testing.T) {
	withCompactedTrio(t, func(t *testing.T, c *trio, a, b, z *member) {
		c.elect(z.id, z.id)
		c.tellAll()
		require.NoError(t, b.AppendFetched(Fetched{LeaderEpoch: 1, Offset: 3, Records: c.batchAt(8, 1)}))
		c.elect(b.id, b.id)
		c.tellAll()
		c.fetch(1, a)
		require.EqualValues(t, 3, a.LogEndOffset())
		c.settle()
		require.Equal(t, c.content(b, 1), c.content(a, 0))
	})
}

func TestElectableFollowerKeepsItsLogWithoutItsBasis(t *testing.T) {
	for _, isr := range [][]cluster.BrokerID{{1, 0}, {1}} {
		withCompactedTrio(t, func(t *testing.T, c *trio, a, b, _ *member) {
			c.elect(b.id, isr...)
			if !slices.Contains(isr, a.id) {
				c.state.ELR = []cluster.BrokerID{a.id}
			}
			c.tellAll()
			for range 3 {
				c.fetch(1, a)
				require.EqualValues(t, 3, a.LogEndOffset())
			}
		})
	}
}

func TestFollowerOfADamagedLeaderKeepsItsLogWithoutItsBasis(t *testing.T) {
	withCompactedTrio(t, func(t *testing.T, c *trio, a, b, _ *member) {
		c.elect(b.id, b.id)
		c.tellAll()
		require.NoError(t, b.Roll())
		b.flushers.Wait()
		spoil(t, b.fs, 0, 0)
		_, err := b.CheckCopy(CopyCheck{Verify: true})
		require.True(t, isDamage(err), err)
		for range 3 {
			c.ask(a, 1)
			_ = a.arrive() // the truncation to 3, and then the leader's refusals
			require.EqualValues(t, 3, a.LogEndOffset())
		}
	})
}
