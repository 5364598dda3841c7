package quorum

import (
	"time"

	"github.com/hashicorp/raft"
)

// pooledConnsMax bounds the idle connections to one server.
const pooledConnsMax = 3

// retryOnStaleConn retries a request that failed quickly. Followers talk to each other only during elections, so a
// pooled connection may be dead because the peer has restarted. Raft itself would retry only after an election timeout.
func retryOnStaleConn(send func() error) error {
	began := time.Now()
	err := send()
	for range pooledConnsMax {
		if err == nil || time.Since(began) > DefaultTimers.Election {
			break
		}
		err = send()
	}
	return err
}

func (t *transport) RequestPreVote(
	id raft.ServerID, to raft.ServerAddress, req *raft.RequestPreVoteRequest, resp *raft.RequestPreVoteResponse,
) error {
	return retryOnStaleConn(func() error { return t.NetworkTransport.RequestPreVote(id, to, req, resp) })
}

func (t *transport) RequestVote(
	id raft.ServerID, to raft.ServerAddress, req *raft.RequestVoteRequest, resp *raft.RequestVoteResponse,
) error {
	t.q.increaseElectionBackoff(req.Term)
	return retryOnStaleConn(func() error { return t.NetworkTransport.RequestVote(id, to, req, resp) })
}

func (t *transport) TimeoutNow(
	id raft.ServerID, to raft.ServerAddress, req *raft.TimeoutNowRequest, resp *raft.TimeoutNowResponse,
) error {
	return retryOnStaleConn(func() error { return t.NetworkTransport.TimeoutNow(id, to, req, resp) })
}
