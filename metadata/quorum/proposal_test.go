package quorum_test

import (
	"fmt"
	"path"
	"sync/atomic"
	"testing"
	"testing/synctest"

	"github.com/stretchr/testify/require"

	"strandline/internal/disk/disktest"
	"strandline/metadata/quorum"
)

// heldVoter is a lone voter whose log is in a sync, which lasts until release is closed.
type heldVoter struct {
	*quorum.Quorum
	release chan struct{}
	syncs   atomic.Int32 // counts from the held sync on
}

func startHeldVoter(t *testing.T) *heldVoter {
	v := &heldVoter{release: make(chan struct{})}
	var holding atomic.Bool
	fs := disktest.NewFault(disktest.NewCrash(1), func(op disktest.Op) error {
		isLog, _ := path.Match(dir+"/raft/*.log", op.Name)
		if isLog && op.Kind == disktest.OpSyncData && holding.Load() {
			v.syncs.Add(1)
			<-v.release
		}
		return nil
	})
	v.Quorum, _ = mustStart(t, fs, nil)
	require.NoError(t, lead(v.Quorum))
	holding.Store(true)
	v.Propose([]byte("held"))
	synctest.Wait()
	return v
}

func TestQueuedProposalsShareOneSync(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		v := startHeldVoter(t)
		var queued []quorum.Proposal
		for i := range quorum.BatchEntries {
			queued = append(queued, v.Propose(fmt.Append(nil, i)))
		}
		close(v.release)
		for i, p := range queued {
			answer, _, err := p.Wait()
			require.NoError(t, err)
			require.Equal(t, fmt.Sprintf("%d:%d", i+2, i), answer)
		}
		require.EqualValues(t, 2, v.syncs.Load())
		require.NoError(t, v.Close())
	})
}

func TestStopAnswersQueuedProposals(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		v := startHeldVoter(t)
		queued := v.Propose([]byte("queued"))
		barrier := make(chan error)
		go func() { barrier <- v.Barrier() }()
		synctest.Wait()
		closed := make(chan error)
		go func() { closed <- v.Close() }()
		synctest.Wait()
		close(v.release)

		require.NoError(t, <-closed)
		require.ErrorIs(t, <-barrier, quorum.ErrOutcomeUnknown)
		_, _, err := queued.Wait()
		require.ErrorIs(t, err, quorum.ErrOutcomeUnknown)
		for range quorum.BatchEntries { // a stopped Raft queues or refuses at random
			_, _, err := v.Propose([]byte("late")).Wait()
			require.ErrorIs(t, err, quorum.ErrOutcomeUnknown)
			require.ErrorIs(t, v.Barrier(), quorum.ErrOutcomeUnknown)
		}
	})
}
