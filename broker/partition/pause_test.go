package partition

import (
	"strings"
	"testing"
	"testing/synctest"

	"github.com/stretchr/testify/require"

	"strandline/internal/cluster"
	"strandline/internal/disk/disktest"
	"strandline/metadata/handover"
)

// writeLater appends on another goroutine, and returns once that has ended or waits.
func (tr *trio) writeLater(m *member) <-chan error {
	b, done := tr.batch(1), make(chan error, 1)
	go func() {
		_, _, err := m.produce(b)
		done <- err
	}()
	synctest.Wait()
	return done
}

func (tr *trio) writeWithOneAck(m *member) (AppendResult, *PendingAck) {
	req := AppendRequest{Records: tr.batch(1), CurrentLeaderEpoch: cluster.NoLeaderEpoch, RequiredAcks: 1}
	result, ack, err := m.Append(req)
	require.NoError(tr.t, err)
	return result, ack
}

// hang blocks the matching calls on a member's segments until release is called.
func (m *member) hang(matches func(disktest.OpKind) bool) (release func()) {
	released := make(chan struct{})
	m.fs.SetInjector(func(op disktest.Op) error {
		if matches(op.Kind) && strings.HasSuffix(op.Name, ".log") {
			<-released
		}
		return nil
	})
	return func() {
		close(released)
		synctest.Wait()
	}
}

func isSync(k disktest.OpKind) bool { return k == disktest.OpSyncData }

func TestAPausedWriteIsStoredOnceAllPausesHaveEnded(t *testing.T) {
	withTrio(t, testSettings(), func(t *testing.T, c *trio, a, b, z *member) {
		first, second := a.PauseAppends(onlyIn(0)), a.PauseAppends(onlyIn(0))
		done := c.writeLater(a)
		second.End()
		second.End()
		c.setISR(0, 1)
		c.tell(a)
		synctest.Wait()
		require.Empty(t, done)
		require.Zero(t, a.LogEndOffset())
		first.End()
		require.NoError(t, <-done)
		require.EqualValues(t, 1, a.LogEndOffset())
	})
}

func TestAPausedWriteIsNotStoredIfTheISRHasBecomeTooSmall(t *testing.T) {
	withTrio(t, testSettings(), func(t *testing.T, c *trio, a, b, z *member) {
		pause := a.PauseAppends(onlyIn(0))
		done := c.writeLater(a)
		c.state.MinISR = 2
		c.setISR(0)
		c.tell(a)
		pause.End()
		require.ErrorIs(t, <-done, ErrNotEnoughReplicas)
		require.Zero(t, a.LogEndOffset())
	})
}

func TestAStoppingLeaderTakesNoWriteThatOnlyItWouldHave(t *testing.T) {
	withTrio(t, testSettings(), func(t *testing.T, c *trio, a, b, z *member) {
		stopping := true
		a.cfg.Stopping = func() bool { return stopping }
		write := func() error {
			c.tell(a)
			_, _, err := a.Append(AppendRequest{Records: c.batch(1), RequiredAcks: 1})
			return err
		}
		c.state.MinISR = 2
		require.NoError(t, write(), "a follower can take over")
		c.setISR(0)
		require.NoError(t, write(), "no other replica can be elected")
		c.state.ELR = []cluster.BrokerID{1}
		c.setISR(0)
		require.ErrorIs(t, write(), ErrNotEnoughReplicas)
		stopping = false
		require.NoError(t, write())
	})
}

func TestAPauseEndsWithTheLeadership(t *testing.T) {
	for want, end := range map[error]func(c *trio, a *member){
		ErrNotLeader: func(c *trio, _ *member) {
			c.elect(1, 0, 1, 2)
			c.tellAll()
		},
		ErrClosed:  func(c *trio, a *member) { require.NoError(c.t, a.Close(false)) },
		ErrStorage: func(_ *trio, a *member) { a.TakeOffline(disktest.ErrInjected) },
	} {
		withTrio(t, testSettings(), func(t *testing.T, c *trio, a, b, z *member) {
			pause := a.PauseAppends(onlyIn(0))
			done := c.writeLater(a)
			end(c, a)
			<-pause.Done()
			require.ErrorIs(t, <-done, want)
			require.Nil(t, a.PauseAppends(onlyIn(0)))
			require.Zero(t, a.Progress(onlyIn(0)))
		})
	}
}

func onlyIn(epoch cluster.LeaderEpoch) cluster.Tenure { return cluster.TenureUpTo(epoch, 0) }

func TestOnlyTheLeaderOfThatEpochPauses(t *testing.T) {
	withTrio(t, testSettings(), func(t *testing.T, c *trio, a, b, z *member) {
		require.Nil(t, b.PauseAppends(onlyIn(0)))
		require.Nil(t, a.PauseAppends(onlyIn(1)))
		require.Zero(t, a.Progress(onlyIn(1)))
	})
}

func TestADrainedLeaderHasAnsweredEveryWrite(t *testing.T) {
	withTrio(t, testSettings(), func(t *testing.T, c *trio, a, b, z *member) {
		successors := []cluster.BrokerID{1}
		ack := c.write(a, 3)
		defer a.PauseAppends(onlyIn(0)).End()
		c.fetch(2, b)
		want := handover.Progress{
			Leading:    true,
			End:        3,
			Replicated: cluster.NoOffset,
			Followers:  []handover.Follower{{ID: 1, End: 3}},
		}
		require.Equal(t, want, a.Progress(onlyIn(0)))
		require.False(t, answered(ack))
		c.fetch(2, z)
		require.True(t, a.Progress(onlyIn(0)).Drained(successors))
		require.NoError(t, ack.Err())
	})
}

func TestAnAppendOnAHungDiskKeepsAPausedLeaderBusy(t *testing.T) {
	withTrio(t, testSettings(), func(t *testing.T, c *trio, a, b, z *member) {
		release := a.hang(disktest.OpKind.Mutates)
		done := c.writeLater(a)
		defer a.PauseAppends(onlyIn(0)).End()
		require.True(t, a.Progress(onlyIn(0)).Busy)
		release()
		require.NoError(t, <-done)
		require.False(t, a.Progress(onlyIn(0)).Busy)
		require.EqualValues(t, 1, a.Progress(onlyIn(0)).End)
	})
}

func TestAPauseWaitsForSyncsUnlessTheDiskIsFull(t *testing.T) {
	settings := testSettings()
	settings.FlushMessages = 1
	withTrio(t, settings, func(t *testing.T, c *trio, a, b, z *member) {
		release := a.hang(isSync)
		_, _, err := a.Append(AppendRequest{Records: c.batch(1), RequiredAcks: -1, FlushLater: true})
		require.NoError(t, err)
		c.fetch(2, b, z)
		defer a.PauseAppends(onlyIn(0)).End()
		require.True(t, a.Progress(onlyIn(0)).Busy)
		a.full = true
		require.False(t, a.Progress(onlyIn(0)).Busy)
		a.full = false
		release() // the writer has started no sync
		require.False(t, a.Progress(onlyIn(0)).Busy)
		require.EqualValues(t, 1, a.HighWatermark())
	})
}

func TestAWriteWithOneAckSucceedsIfTheSuccessorHasIt(t *testing.T) {
	settings := testSettings()
	settings.FlushMessages = 1
	withTrio(t, settings, func(t *testing.T, c *trio, a, b, z *member) {
		defer a.hang(isSync)()
		copied, copiedAck := c.writeWithOneAck(a)
		uncommitted := c.write(a, 1)
		c.fetch(2, b)
		lost, lostAck := c.writeWithOneAck(a)
		require.False(t, a.HandedOver(copied))
		a.PauseAppends(onlyIn(0)).NoteAnswer(a.Progress(onlyIn(0)).Furthest(1))
		a.Resign()
		require.NoError(t, copiedAck.Err())
		require.ErrorIs(t, uncommitted.Err(), ErrNotLeader, "acks=all succeeds only below the high watermark")
		require.ErrorIs(t, lostAck.Err(), ErrNotLeader)
		require.True(t, a.HandedOver(copied))
		require.False(t, a.HandedOver(lost))
		copied.LeaderEpoch++
		require.False(t, a.HandedOver(copied))
	})
}

// doubt has a leader answer, and lets its pause run out.
func (m *member) doubt() *Pause {
	pause := m.PauseAppends(onlyIn(m.Role().LeaderEpoch))
	pause.NoteAnswer(m.LogEndOffset())
	pause.End()
	return pause
}

func TestALeaderInDoubtAcknowledgesOnlyBelowTheHighWatermark(t *testing.T) {
	withTrio(t, testSettings(), func(t *testing.T, c *trio, a, b, z *member) {
		pause := a.doubt()
		_, copied := c.writeWithOneAck(a)
		c.fetch(2, z)
		require.False(t, answered(copied))
		c.fetch(2, b)
		require.True(t, answered(copied))
		require.NoError(t, copied.Err())
		_, lost := c.writeWithOneAck(a)
		c.elect(1, 0, 1, 2)
		c.tellAll()
		require.True(t, answered(lost))
		require.ErrorIs(t, lost.Err(), ErrNotLeader)
		require.False(t, pause.InDoubt())
	})
}

func TestADoubtEndsOnceTheLeaderHasStayedAfterEveryAnswer(t *testing.T) {
	withTrio(t, testSettings(), func(t *testing.T, c *trio, a, b, z *member) {
		first, second := a.doubt(), a.doubt()
		_, ack := c.writeWithOneAck(a)
		all := c.write(a, 1)
		first.Stay()
		first.Stay()
		require.False(t, first.InDoubt())
		require.True(t, second.InDoubt())
		require.False(t, answered(ack))
		second.Stay()
		require.True(t, answered(ack))
		require.NoError(t, ack.Err())
		require.False(t, answered(all))
		_, ack = c.writeWithOneAck(a)
		require.Nil(t, ack)
	})
}

func TestMinISRFailsNoWriteOfALeaderInDoubt(t *testing.T) {
	withTrio(t, testSettings(), func(t *testing.T, c *trio, a, b, z *member) {
		pause := a.doubt()
		_, before := c.writeWithOneAck(a)
		c.state.MinISR = 2
		c.setISR(0)
		c.tell(a)
		_, after := c.writeWithOneAck(a)
		require.False(t, answered(before) || answered(after))
		pause.Stay()
		require.NoError(t, before.Err())
		require.NoError(t, after.Err())
	})
}

func TestADoubtOutlastsTheRemovalOfAFollower(t *testing.T) {
	withTrio(t, testSettings(), func(t *testing.T, c *trio, a, b, z *member) {
		pause := a.doubt()
		later := a.Role()
		later.LeaderEpoch++
		later.SameLeaderEpochs = 1
		_, err := a.BeginRole(later)
		require.NoError(t, err)
		_, ack := c.writeWithOneAck(a)
		require.NotNil(t, ack)
		pause.Stay()
		require.NoError(t, ack.Err())
	})
}

func TestASyncThatEndsAfterTheAnswerAcknowledgesNothing(t *testing.T) {
	settings := testSettings()
	settings.FlushMessages = 1
	withTrio(t, settings, func(t *testing.T, c *trio, a, b, z *member) {
		release := a.hang(isSync)
		_, copied := c.writeWithOneAck(a)
		c.fetch(2, b)
		_, lost := c.writeWithOneAck(a)
		pause := a.PauseAppends(onlyIn(0))
		pause.NoteAnswer(a.Progress(onlyIn(0)).Furthest(1))
		pause.End()
		release()
		require.False(t, answered(lost))
		a.Resign()
		require.NoError(t, copied.Err())
		require.ErrorIs(t, lost.Err(), ErrNotLeader)
	})
}

func TestAnAnswerAfterTheLeadershipLeavesNoDoubt(t *testing.T) {
	withTrio(t, testSettings(), func(t *testing.T, c *trio, a, b, z *member) {
		pause := a.PauseAppends(onlyIn(0))
		a.Resign()
		pause.NoteAnswer(0)
		require.False(t, pause.InDoubt())
	})
}

func TestAnAppendInDoubtFailsIfTheReplicaGoesOfflineDuringItsWrite(t *testing.T) {
	for want, end := range map[error]func(*member){
		ErrClosed:  func(a *member) { _ = a.Close(false) },
		ErrStorage: func(a *member) { a.TakeOffline(disktest.ErrInjected) },
	} {
		withTrio(t, testSettings(), func(t *testing.T, c *trio, a, b, z *member) {
			pause := a.doubt()
			release := a.hang(disktest.OpKind.Mutates)
			var ack *PendingAck
			go func() { _, ack = c.writeWithOneAck(a) }()
			synctest.Wait()
			offline := a.PauseAppends(onlyIn(0)).Done()
			go end(a) // Close waits for the append
			<-offline
			release()
			require.NotNil(t, ack)
			require.ErrorIs(t, ack.Err(), want)
			require.False(t, pause.InDoubt())
		})
	}
}

func TestAnAnswerOfAnOfflineReplicaPutsItsRunningAppendInDoubt(t *testing.T) {
	withTrio(t, testSettings(), func(t *testing.T, c *trio, a, b, z *member) {
		release := a.hang(disktest.OpKind.Mutates)
		var ack *PendingAck
		go func() { _, ack = c.writeWithOneAck(a) }()
		synctest.Wait()
		pause := a.PauseAppends(onlyIn(0))
		a.TakeOffline(disktest.ErrInjected)
		pause.NoteAnswer(cluster.NoOffset)
		release()
		require.NotNil(t, ack)
		require.ErrorIs(t, ack.Err(), ErrStorage)
		require.False(t, pause.InDoubt())
	})
}
