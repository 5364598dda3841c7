package recovery

import (
	"testing"

	"github.com/stretchr/testify/require"

	"strandline/internal/cluster"
	"strandline/metadata/access"
	"strandline/metadata/command"
	"strandline/metadata/config"
	"strandline/metadata/image"
	"strandline/metadata/request"
	"strandline/tiering/backup"
	"strandline/tiering/objstore"
)

// lostWithACL has the topics a and b, and an ACL that names neither.
func lostWithACL(t *testing.T) *world {
	w := newWorld(t, "lost", 1, nil)
	w.create("a", 1, nil)
	w.create("b", 1, nil)
	w.do(command.AccessChanged{Rows: []access.Row{denial("other").Row()}})
	return w
}

// exposed adds a second broker, which is exposed.
func (w *world) exposed() *world {
	w.do(command.BrokerRegistered{ID: 2, Features: map[string]request.FeatureRange{config.ExposedFeature: {}}})
	return w
}

func TestNoTopicOfAClusterWithACLsReachesAnExposedBroker(t *testing.T) {
	withoutACLs := newWorld(t, "open", 1, nil)
	withoutACLs.create("a", 1, nil)
	for _, r := range []Request{
		{},
		{Names: []string{"a"}},
		{Names: []string{"a"}, AbandonUnrecovered: true, AcceptLoss: true},
		{Attach: true},
		{Attach: true, Names: []string{"a"}},
		{Attach: true, Writable: true},
	} {
		refusal := func(w, lost *world) error {
			if r.Attach {
				return newAttachPlan(&sourceScan{storeScan: w.survey(lost)}, r, w.broker, objstore.Location{}).obstacleError()
			}
			return w.plan(r, lost).obstacleError()
		}
		require.ErrorContains(t, refusal(newWorld(t, "new", 1, nil).exposed(), lostWithACL(t)),
			"has ACLs, but broker 2 has no authorizer", r)
		require.NoError(t, refusal(newWorld(t, "new", 1, nil), lostWithACL(t)), r)
		require.NoError(t, refusal(newWorld(t, "new", 1, nil).exposed(), withoutACLs), r)
	}
}

func TestAClusterWithAnAuthorizerIsClosedWithoutAnyACL(t *testing.T) {
	closing := map[string]request.FeatureRange{config.ClosedFeature: {}}
	for name, c := range map[string]struct {
		before command.Record
		closed bool
	}{
		"its broker had one":       {command.BrokerRegistered{ID: 1, Features: closing}, true},
		"one of two brokers":       {command.BrokerRegistered{ID: 2, Features: closing}, false},
		"it inherited its records": {image.ClosingRecords()[0], true},
		"it has an ACL":            {command.AccessChanged{Rows: []access.Row{denial("other").Row()}}, true},
	} {
		lost := newWorld(t, "lost", 1, nil)
		lost.create("a", 1, nil)
		lost.do(c.before)
		for _, r := range []Request{{}, {Names: []string{"a"}}, {Attach: true}} {
			plan := func(w *world) *planner {
				if r.Attach {
					return newAttachPlan(&sourceScan{storeScan: w.survey(lost)}, r, w.broker, objstore.Location{}).planner
				}
				return w.plan(r, lost)
			}
			onLoopback := plan(newWorld(t, "new", 1, nil))
			require.NoError(t, onLoopback.obstacleError(), name)
			require.Equal(t, c.closed, onLoopback.closed, name)
			require.Equal(t, c.closed, plan(newWorld(t, "new", 1, nil).exposed()).obstacleError() != nil, name)
		}
	}
}

func TestACLsCountPastARecoveryOfChosenTopics(t *testing.T) {
	lost, second := lostWithACL(t), newWorld(t, "second", 1, nil)
	second.recoverTopic("a")
	third := newWorld(t, "third", 1, nil).exposed()
	require.ErrorContains(t, third.plan(Request{Names: []string{"a"}}, lost, second).obstacleError(), "has ACLs")

	second.do(second.img.PartlyRecoveredRecords(false)...)
	require.NoError(t, third.plan(Request{Names: []string{"a"}}, lost, second).obstacleError(), "the rest was given up")
	second.exposed()
	require.ErrorContains(t, second.plan(Request{Names: []string{"b"}}, lost).obstacleError(), "has ACLs")
	require.NoError(t, second.plan(Request{}, lost).obstacleError(), "nothing of the lost cluster returns")
}

func TestACLsThatAreNewerThanRestoredDisksCount(t *testing.T) {
	later, restored := lostWithACL(t), newWorld(t, "lost", 1, nil).exposed()
	restored.owns = true
	for _, r := range []Request{{}, {Names: []string{"a"}}} {
		v := restored.survey()
		v.noteLaterSnapshot(backup.SnapshotOf(later.img, later.broker), r)
		require.ErrorContains(t, newPlan(v, r, restored.broker, "").obstacleError(), "has ACLs")
	}
}

func TestRecordsBehindLoginsNeedLoginsButNoAuthorizer(t *testing.T) {
	marked := func(w *world, id cluster.BrokerID, c image.Closure) *world {
		features := map[string]request.FeatureRange{config.ExposedFeature: {}}
		c.AddTo(features)
		w.do(command.BrokerRegistered{ID: id, Features: features})
		return w
	}
	lostWith := func(c image.Closure) *world {
		lost := newWorld(t, "lost", 1, nil)
		lost.create("a", 1, nil)
		return marked(lost, 1, c)
	}
	withLogins := func() *world { return marked(newWorld(t, "new", 1, nil), 1, image.ClosedByLogins) }
	for _, r := range []Request{{}, {Names: []string{"a"}}, {Attach: true}} {
		plan := func(w, lost *world) *planner {
			if r.Attach {
				return newAttachPlan(&sourceScan{storeScan: w.survey(lost)}, r, w.broker, objstore.Location{}).planner
			}
			return w.plan(r, lost)
		}
		alike := plan(withLogins(), lostWith(image.ClosedByLogins))
		require.NoError(t, alike.obstacleError(), r)
		require.False(t, alike.closed, "the new cluster would need an authorizer")
		require.ErrorContains(t, plan(withLogins().exposed(), lostWith(image.ClosedByLogins)).obstacleError(),
			"logins protected, but broker 2 admits clients without one", r)
		require.ErrorContains(t, plan(withLogins(), lostWith(image.ClosedByAuthorizer)).obstacleError(),
			"broker 1 has no authorizer", r)
	}
}
