package handover

import (
	"encoding/json"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"strandline/internal/cluster"
)

func TestDrained(t *testing.T) {
	successors := []cluster.BrokerID{2, 3}
	drained := func(change func(*Progress)) bool {
		p := Progress{Leading: true, End: 10, Replicated: 10, Followers: []Follower{{2, 4}, {3, 10}, {4, 10}}}
		change(&p)
		return p.Drained(successors)
	}
	require.True(t, drained(func(*Progress) {}), "broker 2 is outside the ISR")
	require.False(t, drained(func(p *Progress) { p.Busy = true }))
	require.False(t, drained(func(p *Progress) { p.Replicated = 9 }), "a write with acks=all still waits")
	require.False(t, drained(func(p *Progress) { p.Followers[1].End = 9 }), "only broker 4 has all, and is no successor")
	require.False(t, drained(func(p *Progress) { *p = Progress{Leading: true} }), "no successor has fetched")
	require.False(t, drained(func(p *Progress) { p.Leading = false }))
}

func TestAPauseOutlastsTheWaitsAndItsAnswer(t *testing.T) {
	require.Less(t, FollowMax+DrainMax, ValidFor)
	require.Less(t, ValidFor, PauseMax)
}

func TestWireFormIsStable(t *testing.T) {
	const partition = `{"Topic":[1,0,0,0,0,0,0,0,0,0,0,0,0,0,0,0],"Partition":2}`
	tp := cluster.TopicPartition{Topic: cluster.TopicID{1}, Partition: 2}
	query, err := json.Marshal(
		Query{QueryID{7, 8}, 1, []Question{{tp, 3, 2, []cluster.BrokerID{4}, 9}}, true, true, time.Unix(1, 0)},
	)
	require.NoError(t, err)
	require.JSONEq(
		t,
		`{"ID":{"Epoch":7,"Number":8},"Broker":1,"Insist":true,"Resume":true,"Questions":[{"Partition":`+partition+`,"LeaderEpoch":3,"SameLeaderEpochs":2,"Successors":[4],"PartitionEpoch":9}]}`,
		string(query),
	)
	answer, err := json.Marshal(Answer{tp, Progress{true, true, 6, 5, []Follower{{4, 5}}}})
	require.NoError(t, err)
	require.JSONEq(
		t,
		`{"Partition":`+partition+`,"Progress":{"Leading":true,"Busy":true,"End":6,"Replicated":5,"Followers":[{"ID":4,"End":5}]}}`,
		string(answer),
	)
}
