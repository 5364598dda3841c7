package partition

import (
	"testing"

	"github.com/stretchr/testify/require"

	"strandline/internal/cluster"
)

func TestDecideRoleChange(t *testing.T) {
	const other, none = self + 1, cluster.NoBroker
	at := func(leader cluster.BrokerID, epoch cluster.LeaderEpoch, partition cluster.PartitionEpoch) Leadership {
		return Leadership{Leader: leader, LeaderEpoch: epoch, PartitionEpoch: partition}
	}
	mirror := func(l Leadership) Leadership {
		l.Mirror = true
		return l
	}
	bucket := func(l Leadership) Leadership {
		l.Bucket = true
		return l
	}
	unbroken := func(l Leadership, epochs cluster.LeaderEpoch) Leadership {
		l.SameLeaderEpochs = epochs
		return l
	}
	leader := role{Leadership: at(self, 5, 10), leading: true}
	bucketLeader := role{Leadership: bucket(at(self, 5, 10)), leading: true}
	follower := role{Leadership: at(other, 5, 10)}
	elected := role{Leadership: at(none, 5, 10), elected: true}
	resigned := role{Leadership: at(none, 5, 10)}
	for _, c := range []struct {
		name string
		old  role
		next Leadership
		want roleChange
	}{
		{"an older leader epoch", follower, at(self, 4, 11), ignoreStaleRole},
		{"an older partition epoch", leader, at(self, 5, 9), ignoreStaleRole},
		{"the leader epoch counts first", leader, at(other, 6, 9), beginFollowing},

		{"a follower's ISR changes", follower, at(other, 5, 11), keepFollowing},
		{"its leader has a new epoch", follower, at(other, 6, 11), beginFollowing},
		{"its topic becomes a bucket topic", follower, bucket(at(other, 5, 11)), beginFollowing},
		{"its topic becomes a mirror", follower, mirror(at(other, 5, 11)), beginFollowing},
		{"it learns who leads", resigned, at(other, 5, 11), beginFollowing},
		{"there is still no leader", resigned, at(none, 5, 11), beginFollowing},
		{"a leader is deposed", leader, at(none, 6, 11), beginFollowing},

		{"a leader's ISR changes", leader, at(self, 5, 11), keepLeading},
		{"a leader is told the same again", leader, at(self, 5, 10), keepLeading},
		{"its topic becomes a mirror", leader, mirror(at(self, 5, 11)), beginElection},

		{"the next epoch of a bucket topic", leader, bucket(at(self, 6, 11)), leadLaterEpoch},
		{"the next epoch of a former bucket topic", bucketLeader, at(self, 6, 11), leadLaterEpoch},
		{"the next epoch of another topic", leader, at(self, 6, 11), beginElection},
		{"a bucket topic's leader missed an epoch", bucketLeader, bucket(at(self, 7, 12)), beginElection},
		{"the missed epochs were its own", leader, unbroken(at(self, 8, 13), 3), leadLaterEpoch},
		{"one missed epoch may be another's", leader, unbroken(at(self, 8, 13), 2), beginElection},
		{"a follower of a bucket topic is elected", follower, bucket(at(self, 6, 11)), beginElection},
		{"it resigned between its own epochs", resigned, unbroken(at(self, 6, 11), 1), beginElection},

		{"an election is told again", elected, at(self, 5, 10), keepElection},
		{"the ISR changes during an election", elected, at(self, 5, 11), beginElection},
		{"the leader epoch changes during an election", elected, at(self, 6, 10), beginElection},
		{"the topic becomes a mirror during an election", elected, mirror(at(self, 5, 10)), beginElection},
		{"it resigned, and is told the same again", resigned, at(self, 5, 10), beginElection},
	} {
		require.Equal(t, c.want, decideRoleChange(&c.old, c.next, self), c.name)
	}
}
