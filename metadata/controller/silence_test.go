package controller

import (
	"slices"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"strandline/internal/cluster"
	"strandline/metadata/config"
	"strandline/metadata/request"
)

// newSilenceFleet starts three brokers of this release, with default timers.
func newSilenceFleet(t *testing.T) *fleet {
	f := newFleet(t, 0)
	f.cfg.Broker.ControllerListeners = []string{"CONTROLLER"}
	f.cfg.LastContact = func(cluster.BrokerID) time.Time { return time.Time{} }
	f.newController()
	for _, id := range (ids{1, 2, 3}) {
		f.machine(id).Features[config.SilenceFeature] = request.FeatureRange{}
		f.join(id)
	}
	return f
}

// untilFenced lets time pass while some brokers send heartbeats. It returns how long it took to fence a broker, or
// limit.
func (f *fleet) untilFenced(limit time.Duration, beating ...cluster.BrokerID) time.Duration {
	for began := f.now; f.now.Sub(began) < limit; {
		f.now = f.now.Add(TickInterval)
		f.beat(beating...)
		f.play(f.c.Tick(f.now))
		for _, b := range f.img.Brokers() {
			if b.Fenced {
				return f.now.Sub(began)
			}
		}
	}
	return limit
}

// Broker 3 is silent.
func TestTimeToFenceASilentBroker(t *testing.T) {
	const short, session = config.SilenceTimeout, 9 * time.Second
	configure := func(f *fleet, id cluster.BrokerID) {
		delete(f.machine(id).Features, config.SilenceFeature)
		f.boot(id)
	}
	for name, row := range map[string]struct {
		want   time.Duration
		before func(*fleet)
	}{
		"defaults":              {short, func(*fleet) {}},
		"it is configured":      {session, func(f *fleet) { configure(f, 3) }},
		"another is configured": {session, func(f *fleet) { configure(f, 2) }},
		"the last configured broker has the defaults again": {short, func(f *fleet) {
			configure(f, 2)
			f.untilFenced(time.Second)
			f.machine(2).Features[config.SilenceFeature] = request.FeatureRange{}
			f.boot(2)
		}},
		"the controller is configured": {
			session, func(f *fleet) { f.c.cfg.Broker.Static = map[string]string{"broker.session.timeout.ms": "9000"} },
		},
		"it makes contact without heartbeats": {
			session, func(f *fleet) { f.c.cfg.LastContact = func(cluster.BrokerID) time.Time { return f.now } },
		},
		"a new controller": {short, func(f *fleet) {
			f.untilFenced(3*time.Second, 1, 2)
			f.newController()
		}},
		"it was the controller a second ago": {
			short - time.Second, func(f *fleet) { f.newController(); f.c.BackdateSession(3, time.Second) },
		},
		"it was the controller long ago": {
			short / 2, func(f *fleet) { f.newController(); f.c.BackdateSession(3, time.Hour) },
		},
		"the controller was starved": {short, func(f *fleet) {
			for range 8 {
				f.now = f.now.Add(pausedAfter)
				f.beat(1, 2)
				f.play(f.c.Tick(f.now))
			}
		}},
		"another was silent too": {short, func(f *fleet) {
			f.untilFenced(time.Second, 1, 2)
			f.untilFenced(3500*time.Millisecond, 1)
		}},
	} {
		t.Run(name, func(t *testing.T) {
			f := newSilenceFleet(t)
			row.before(f)
			require.Equal(t, row.want, f.untilFenced(time.Minute, 1, 2))
		})
	}
}

// Broker 1 runs on the controller's node. All others fall silent, except those that beat.
func TestTimeToFenceManySilentBrokers(t *testing.T) {
	const session = 9 * time.Second
	for name, row := range map[string]struct {
		brokers cluster.BrokerID
		beating ids
		want    time.Duration
		before  func(*fleet)
	}{
		"two of four":              {brokers: 4, beating: ids{1, 2}, want: session},
		"two of five":              {brokers: 5, beating: ids{1, 2, 3}, want: session},
		"three of seven":           {brokers: 7, beating: ids{1, 2, 3, 4}, want: session},
		"three of eight":           {brokers: 8, beating: ids{1, 2, 3, 4, 5}, want: session},
		"under a new controller":   {brokers: 4, beating: ids{1, 2}, want: session, before: (*fleet).newController},
		"it hears no other broker": {brokers: 4, beating: ids{1}, want: 2 * session},
		"it cannot commit": {brokers: 4, beating: ids{1, 2}, want: 2 * session, before: func(f *fleet) {
			f.c.cfg.LastCommit = func() time.Time { return time.Time{} }
		}},
		"its links have just returned": {brokers: 4, beating: ids{1, 2}, want: session / 2, before: func(f *fleet) {
			f.untilFenced(session+time.Second, 1)
		}},
	} {
		t.Run(name, func(t *testing.T) {
			f := newFleet(t, row.brokers)
			if row.before != nil {
				row.before(f)
			}
			require.Equal(t, row.want, f.untilFenced(time.Minute, row.beating...))
			for _, b := range f.img.Brokers() {
				require.Equal(t, !slices.Contains(row.beating, b.ID), b.Fenced, b.ID)
			}
		})
	}
}
