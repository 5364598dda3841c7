package events

import (
	"bytes"
	"errors"
	"fmt"
	"log/slog"
	"os"
	"path"
	"strconv"
	"strings"
	"sync/atomic"
	"syscall"
	"testing"
	"testing/synctest"
	"time"

	"github.com/prometheus/client_golang/prometheus"
	"github.com/stretchr/testify/require"

	"strandline/admin/report"
	"strandline/broker/security/audit"
	"strandline/internal/cluster"
	"strandline/internal/disk"
	"strandline/internal/disk/disktest"
	"strandline/internal/event"
	"strandline/internal/expiry"
	"strandline/internal/expiry/expirytest"
)

// node is a Recorder on a disk with faults. Its log has the level error.
type node struct {
	*Recorder
	t            *testing.T
	fs           *disktest.Fault
	log          *slog.Logger
	audit        *audit.Log
	text         bytes.Buffer
	clock        expiry.Clock
	reserved     int64
	stopEpoch    cluster.BrokerEpoch
	full         atomic.Bool
	failedLogins atomic.Int64
	missingStops atomic.Int64
}

func bubble(t *testing.T, run func(t *testing.T, n *node)) {
	synctest.Test(t, func(t *testing.T) {
		n := &node{t: t, fs: disktest.NewFault(disktest.NewCrash(1), nil), clock: expirytest.Clock(time.Now)}
		require.NoError(t, n.fs.MkdirAll("/m"))
		n.start()
		defer func() { n.Close() }()
		run(t, n)
	})
}

func (n *node) start() {
	n.Recorder = New(n.fs, "/m", 7)
	n.log = n.Logger(slog.New(slog.NewTextHandler(&n.text, &slog.HandlerOptions{Level: slog.LevelError})))
	n.audit = audit.New(n.log, prometheus.NewRegistry())
	n.Start(Config{
		TakeDenials:     n.audit.TakeDenials,
		Clock:           n.clock,
		ReservedBytes:   n.reserved,
		DiskFull:        n.full.Load,
		FailedLogins:    n.failedLogins.Load,
		UnloggedChanges: func() int64 { return 0 },
		StopEpoch:       n.stopEpoch,
		OnMissingStop:   func() { n.missingStops.Add(1) },
	})
	synctest.Wait()
}

func (n *node) restart() {
	n.Close()
	n.start()
}

func (n *node) change(message string) {
	n.log.Info(message, event.Key, event.Change)
	synctest.Wait()
	time.Sleep(time.Millisecond)
}

func (n *node) read() report.Events { return n.Read(n.t.Context(), Request{Now: time.Now()}) }

// messages has the kind in place of the message of a notice about dropped events.
func (n *node) messages() (messages []string) {
	for _, e := range n.read().Events {
		if e.Kind == event.Dropped {
			e.Message = e.Kind
		}
		messages = append(messages, e.Message)
	}
	return messages
}

func (n *node) storedBytes() (total int64) {
	for l := range laneCount {
		files, err := n.folder.list(l)
		require.NoError(n.t, err)
		_, bytes, err := n.folder.sizes(files)
		require.NoError(n.t, err)
		total += bytes
	}
	return total
}

func TestWhichLinesAreEvents(t *testing.T) {
	bubble(t, func(t *testing.T, n *node) {
		n.log.Debug("debug", event.Key, event.Change)
		n.log.Info("plain")
		n.log.Warn("login failed", audit.Key, audit.LoginFailed, "principal", "User:hunter2")
		n.failedLogins.Add(3)
		n.log.With("partition", "t-0").Error("broken",
			"err", errors.New("a\n\"b\" \x1b"), "topics", []string{"a", "b"}, "panic", "a record", slog.Group("", "id", 1))
		time.Sleep(time.Second)
		n.change("changed")
		n.Close()
		n.failedLogins.Store(0)
		n.start()

		events := n.read().Events
		require.Len(t, events, 3)
		require.Equal(t, report.Event{
			Time:    events[0].Time,
			Node:    7,
			Level:   slog.LevelError,
			Kind:    event.Problem,
			Message: "broken",
			Attrs:   map[string]string{"partition": "t-0", "err": "a\n\"b\" \x1b", "topics": "a,b", "id": "1"},
		}, events[0])
		require.Equal(t, "changed", events[1].Message)
		require.Equal(t, event.FailedLogins, events[2].Kind)
		require.Equal(t, map[string]string{"count": "3"}, events[2].Attrs)
		require.Equal(t, 1, strings.Count(n.text.String(), "\n"), "the log keeps its level")
	})
}

type longError string

func (e longError) Error() string { return "a long text about " + string(e) }
func (e longError) Brief() string { return string(e) }

func TestALongErrorIsAlsoKeptInShort(t *testing.T) {
	bubble(t, func(t *testing.T, n *node) {
		err := fmt.Errorf("upload: %w", errors.Join(longError("a"), fmt.Errorf("again: %w", longError("b"))))
		n.log.Warn("it failed", "error", err, "other", errors.New("plain"))
		synctest.Wait()
		require.Equal(t, map[string]string{"error": err.Error(), "brief.error": "upload: a\nagain: b", "other": "plain"},
			n.read().Events[0].Attrs)
	})
}

func TestAFloodOfWarningsPushesOutNoChange(t *testing.T) {
	bubble(t, func(t *testing.T, n *node) {
		n.change("first")
		long := strings.Repeat("x", 2*textBytesMax)
		for i := range 500 {
			n.log.Warn("flood", "a", long, "b", long, "c", long, "d", long, "e", long)
			if i%50 == 0 {
				synctest.Wait()
			}
		}
		synctest.Wait()
		require.LessOrEqual(t, n.storedBytes(), lanes[warningsLane].bytesMax+blockBytes)
		n.restart()
		list := n.read()
		require.Equal(t, "first", list.Events[0].Message)
		require.Len(t, list.Warnings, 1)
		require.Contains(t, list.Warnings[0], `"warnings" before`)
	})
}

func TestTheLanesFitTheLimit(t *testing.T) {
	var total int64
	for _, l := range lanes {
		total += l.bytesMax
	}
	require.Less(t, total, int64(16<<20))
	require.Less(t, 6*(attrBytesMax+2*textBytesMax), fileBytesMax, "JSON takes up to six bytes for one")
}

func TestNothingIsWrittenWhileSpaceIsLow(t *testing.T) {
	bubble(t, func(t *testing.T, n *node) {
		n.full.Store(true)
		n.change("held")
		require.Zero(t, n.storedBytes())
		require.Equal(t, []string{"held"}, n.messages())
		require.Contains(t, n.read().Warnings[0], "low on space")

		const flood = 1000
		for range flood {
			n.log.Warn("flood", "text", strings.Repeat("x", textBytesMax))
		}
		n.change("not dropped")
		check := func() {
			counts, dropped := map[string]int{}, 0
			for _, e := range n.read().Events {
				counts[e.Kind]++
				count, _ := strconv.Atoi(e.Attrs["count"])
				dropped += count
			}
			require.Equal(t, map[string]int{event.Change: 2, event.Dropped: 1, event.Problem: flood - dropped}, counts)
		}
		check()
		n.full.Store(false)
		time.Sleep(tickInterval)
		synctest.Wait()
		require.Empty(t, n.read().Warnings)
		n.reserved = 1 << 60
		n.restart()
		check()

		before := n.storedBytes()
		n.log.Info("held", event.Key, event.Start)
		synctest.Wait()
		require.Equal(t, before, n.storedBytes())
	})
}

func TestNobodyWaitsForAHungDisk(t *testing.T) {
	bubble(t, func(t *testing.T, n *node) {
		n.change("stored")
		release := make(chan struct{})
		n.fs.SetInjector(func(disktest.Op) error { <-release; return nil })
		n.change("queued")
		for range readersMax + 2 {
			began := time.Now()
			list := n.read()
			require.Equal(t, ReadTimeout, time.Since(began))
			require.Len(t, list.Events, 1)
			require.Contains(t, list.Warnings[0], "could not read them")
		}
		began := time.Now()
		n.Close()
		require.Equal(t, closeGrace, time.Since(began))
		close(release)
		synctest.Wait()
		n.start()
		require.Equal(t, []string{"stored", "queued"}, n.messages())
	})
}

func TestAFailedCallLosesAndRepeatsNothing(t *testing.T) {
	for _, failure := range []error{syscall.ENOSPC, disktest.ErrTorn} {
		for failing := range int64(16) {
			bubble(t, func(t *testing.T, n *node) {
				var calls atomic.Int64
				n.fs.SetInjector(func(op disktest.Op) error {
					require.NotContains(t, []disktest.OpKind{disktest.OpSyncData, disktest.OpSyncDir}, op.Kind)
					if calls.Add(1)-1 == failing {
						return failure
					}
					return nil
				})
				n.change("a")
				n.change("b")
				n.change("c")
				time.Sleep(tickInterval)
				n.restart()
				require.Equal(t, []string{"a", "b", "c"}, n.messages(), "%v at call %d", failure, failing)
			})
		}
	}
}

func TestATornLineTakesNoOtherWithIt(t *testing.T) {
	for _, tail := range []string{`{"time":"20`, "\x00\x00\x00", "null\n\n[]\n"} {
		bubble(t, func(t *testing.T, n *node) {
			n.change("a")
			files, _ := n.folder.list(changesLane)
			text, err := disk.ReadFile(n.fs, files[0].path)
			require.NoError(t, err)
			require.NoError(t, disk.WriteFileUnsynced(n.fs, files[0].path, append(text, tail...)))
			n.restart()
			n.change("b")
			require.Equal(t, []string{"a", event.Dropped, "b"}, n.messages())
		})
	}
}

func TestTheWriterGoesOnAfterItsFolderIsRemoved(t *testing.T) {
	bubble(t, func(t *testing.T, n *node) {
		n.change("a")
		require.NoError(t, n.fs.RemoveAll(n.folder.dir))
		n.change("b")
		require.Equal(t, []string{"b"}, n.messages())
	})
}

func TestAMissingStopIsReportedOnce(t *testing.T) {
	bubble(t, func(t *testing.T, n *node) {
		for _, step := range []struct {
			kind  string
			total int64
		}{{event.Leaders, 0}, {event.Start, 1}, {event.UncleanStop, 1}, {event.Start, 2}, {event.Stop, 2}} {
			n.log.Info("", event.Key, step.kind)
			n.log.Info("", event.Key, event.Leaders)
			n.restart()
			require.Equal(t, step.total, n.missingStops.Load(), step.kind)
		}
		n.log.Info("", event.Key, event.Stop, StopEpochKey, 5)
		n.stopEpoch = 5
		n.restart()
		require.EqualValues(t, 2, n.missingStops.Load())
		n.stopEpoch = 9 // a later run has written nothing
		n.restart()
		require.EqualValues(t, 3, n.missingStops.Load())
	})
}

func TestEventsExpireByTheClustersClock(t *testing.T) {
	bubble(t, func(t *testing.T, n *node) {
		// The node's own clock jumps 60 days ahead of the cluster's.
		var ahead atomic.Int64
		n.clock = expirytest.Clock(func() time.Time { return time.Now().Add(-time.Duration(ahead.Load())) })
		n.restart()
		pass := func(d time.Duration) {
			n.Close()
			time.Sleep(d)
			n.start()
		}
		n.change("old")
		ahead.Store(int64(60 * day))
		pass(60 * day)
		require.Equal(t, []string{"old"}, n.messages())
		pass(retention)
		require.Equal(t, []string{"old"}, n.messages())
		n.change("new")
		time.Sleep(day + expiryInterval)
		require.Equal(t, []string{"new"}, n.messages())
	})
}

func TestAWrongClockHidesNoEvent(t *testing.T) {
	bubble(t, func(t *testing.T, n *node) {
		n.change("a")
		for skew, words := range map[time.Duration]string{3 * day: "72h0m0s behind", -3 * day: "72h0m0s ahead"} {
			now := time.Now().Add(skew)
			list := n.Read(t.Context(), Request{Now: now, Filter: report.EventFilter{Since: now.Add(-time.Hour), Until: now}})
			require.Len(t, list.Events, 1)
			require.Contains(t, list.Warnings[0], words)
		}
	})
}

func TestOnlyTheOwnerMayReadTheFiles(t *testing.T) {
	f := folder{disk.OS(), path.Join(t.TempDir(), folderName)}
	_, err := f.write(changesLane, [][]byte{[]byte("{}\n")}, time.Now())
	require.NoError(t, err)
	files, _ := f.list(changesLane)
	info, err := os.Stat(files[0].path)
	require.NoError(t, err)
	require.Equal(t, os.FileMode(0o600), info.Mode())
}

func TestAMergedListKeepsTheChangesAndNamesWhatItLacks(t *testing.T) {
	at := func(second int, kind string) report.Event {
		return report.Event{Time: time.Unix(int64(second), 0), Kind: kind, Message: fmt.Sprint(second)}
	}
	var flood []report.Event
	for i := range listedPerLaneMax + 2 {
		flood = append(flood, at(10+i, event.Problem))
	}
	list := Merge([]Answer{
		{Node: 1, Events: report.Events{Events: flood}},
		{Node: 2, Events: report.Events{Events: []report.Event{at(1, event.Change)}, Warnings: []string{"low"}}},
		{Node: 3, Err: errors.New("refused")},
	})
	require.Len(t, list.Events, listedPerLaneMax+1)
	require.Equal(t, []report.Event{at(1, event.Change), at(12, event.Problem)}, list.Events[:2])
	require.Regexp(t, `^node 2: low\|node 3 did not answer.*refused\|.* until 1970-01-01T00:00:11Z$`,
		strings.Join(list.Warnings, "|"))
}

func TestAFloodOfResetsPushesOutNoOtherChange(t *testing.T) {
	bubble(t, func(t *testing.T, n *node) {
		n.change("first")
		long := strings.Repeat("x", textBytesMax)
		for i := range 800 {
			n.log.Info(long, "a", long, "b", long, audit.ResetKey, audit.ResetInferred, event.Key, event.Change)
			if i%50 == 0 {
				synctest.Wait()
			}
		}
		synctest.Wait()
		list := n.read()
		require.Equal(t, "first", list.Events[0].Message)
		require.Contains(t, list.Warnings[0], `"resets" before`)
	})
}

func TestARunThatNeverHadSpaceIsReported(t *testing.T) {
	bubble(t, func(t *testing.T, n *node) {
		n.full.Store(true)
		n.stopEpoch = cluster.NoBrokerEpoch
		n.restart()
		require.Zero(t, n.missingStops.Load(), "a first run")
		n.stopEpoch = 5
		n.restart()
		require.EqualValues(t, 1, n.missingStops.Load())
	})
}

func TestADeniedClientPushesOutNoError(t *testing.T) {
	bubble(t, func(t *testing.T, n *node) {
		n.log.Error("outage")
		time.Sleep(time.Second)
		deny := func(principal string, topics int) {
			for i := range topics {
				name := fmt.Sprint(i, strings.Repeat("t", 500))
				n.audit.Denied(audit.Caller{Principal: principal}, audit.Denial{Resource: "Topic", Name: name})
			}
		}
		deny("User:dashboard", 700)
		deny("User:shop", 1)
		counts := map[string]string{}
		for _, e := range n.read().Events {
			counts[e.Kind+" "+e.Attrs["principal"]] += e.Attrs["count"]
		}
		require.Equal(t, map[string]string{"problem ": "", "denied User:dashboard": "700", "denied User:shop": "1"}, counts)

		for range 900 { // even the counts would fill the lane of the warnings
			deny("User:dashboard", 10)
			time.Sleep(tickInterval)
		}
		list := n.read()
		require.Equal(t, "outage", list.Events[0].Message)
		require.Len(t, list.Warnings, 1)
		require.Contains(t, list.Warnings[0], `"refusals" before`)
	})
}
