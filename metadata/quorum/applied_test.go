package quorum_test

import (
	"fmt"
	"net"
	"slices"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/hashicorp/go-hclog"
	"github.com/hashicorp/raft"
	"github.com/stretchr/testify/require"

	"strandline/internal/disk/disktest"
	"strandline/metadata/quorum"
)

// A deposed leader has trimmed its log up to the last entry that it shares with the
// next leader. That leader has an older snapshot or none, and takes no further one (Q8).
func TestDeposedLeaderWithTheNewestSnapshot(t *testing.T) {
	for name, othersSnapshot := range map[string]bool{"older snapshots": true, "no other snapshot": false} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				n := newNetwork()
				voters := []quorum.Server{{ID: "1-a", Voter: true}, {ID: "2-b", Voter: true}, {ID: "3-c", Voter: true}}
				var members []*member
				for i, v := range voters {
					m := startMember(t, n, disktest.NewCrash(uint64(i)), v.ID, voters)
					defer m.q.Close()
					members = append(members, m)
				}
				deposed := leaderOf(t, members...)
				others := slices.DeleteFunc(slices.Clone(members), func(m *member) bool { return m == deposed })
				for i := range 6 {
					propose(t, deposed.q, fmt.Sprint(i))
				}
				for _, m := range others {
					caughtUp(t, m, deposed.c.commands())
					if othersSnapshot {
						require.NoError(t, m.q.Snapshot())
					}
				}
				propose(t, deposed.q, "shared")
				time.Sleep(time.Second)

				n.setCut(deposed.id, true)
				var lost quorum.Proposal
				for range 6 { // more than the entries that stay behind a snapshot
					lost = deposed.q.Propose([]byte("lost"))
				}
				_, _, err := lost.Wait()
				require.ErrorIs(t, err, quorum.ErrOutcomeUnknown)
				require.NoError(t, deposed.q.Snapshot())

				next := leaderOf(t, others...)
				propose(t, next.q, "kept")
				n.setCut(deposed.id, false)
				caughtUp(t, deposed, next.c.commands())
				_, _, restored := deposed.c.counts()
				require.Zero(t, restored)
			})
		})
	}
}

// raftPort lets a test send Raft's requests itself.
type raftPort struct{ *port }

func (raftPort) Addr() net.Addr { return &net.UnixAddr{Name: "1-a"} }

func (p raftPort) Dial(to raft.ServerAddress, timeout time.Duration) (net.Conn, error) {
	return p.port.Dial(string(to), timeout)
}

// A leader has stepped back below the follower's snapshot and sends everything again (Q8).
func TestAppliedEntriesAndSnapshotsAreAccepted(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		n := newNetwork()
		follower := startMember(t, n, disktest.NewCrash(1), "2-b", nil)
		defer follower.q.Close()
		leader := raft.NewNetworkTransportWithLogger(raftPort{n.port("1-a")}, 0, time.Second, hclog.NewNullLogger())
		defer leader.Close()
		header := raft.RPCHeader{ProtocolVersion: raft.ProtocolVersionMax, ID: []byte("1-a"), Addr: []byte("1-a")}

		// Entries up to 10 are of term 1. The later ones are of the sender's term.
		const shared = 10
		entry := func(index, term uint64) *raft.Log {
			if index <= shared {
				term = 1
			}
			return &raft.Log{Index: index, Term: term, Data: fmt.Appendf(nil, "%d/%d", index, term)}
		}
		send := func(term, from, to, commit uint64) bool {
			req := &raft.AppendEntriesRequest{
				RPCHeader:         header,
				Term:              term,
				PrevLogEntry:      from - 1,
				PrevLogTerm:       entry(from-1, term).Term,
				LeaderCommitIndex: commit,
			}
			for i := from; i <= to; i++ {
				req.Entries = append(req.Entries, entry(i, term))
			}
			var resp raft.AppendEntriesResponse
			require.NoError(t, leader.AppendEntries("2-b", "2-b", req, &resp))
			synctest.Wait()
			return resp.Success
		}
		install := func(term, index uint64) bool {
			req := &raft.InstallSnapshotRequest{
				RPCHeader:       header,
				SnapshotVersion: 1,
				Term:            term,
				LastLogIndex:    index,
				LastLogTerm:     1,
				Size:            6,
			}
			var resp raft.InstallSnapshotResponse
			require.NoError(t, leader.InstallSnapshot("2-b", "2-b", req, &resp, strings.NewReader("unread")))
			return resp.Success
		}

		require.True(t, send(2, 1, 16, shared))
		require.NoError(t, follower.q.Snapshot())
		applied := follower.c.commands()
		require.Len(t, applied, shared)

		require.True(t, install(3, 4))
		require.True(t, install(3, shared))
		require.True(t, send(3, 5, 7, 12))
		require.True(t, send(3, 8, shared, 12))
		require.Equal(t, applied, follower.c.commands(), "the entries of term 2 were never committed")
		require.False(t, install(2, 4), "the leader of an earlier term")
		require.False(t, send(2, 5, 7, 12), "the leader of an earlier term")

		require.True(t, send(3, shared+1, shared+1, 12), "the previous entry is trimmed")
		require.True(t, send(3, 9, 12, 12))
		require.Equal(t, append(applied, "11/3", "12/3"), follower.c.commands())
	})
}
