package fetcher

import (
	"errors"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"strandline/broker/partition"
	"strandline/broker/storage/recordbatch"
	"strandline/internal/cluster"
	"strandline/metadata/config"
)

var errRefused = errors.New("connection refused")

// runAll runs each case after the offsets 0 to 2 of partition 0 have been copied.
func runAll(t *testing.T, cases map[string]func(w *world, theirs *batches)) {
	for name, test := range cases {
		t.Run(name, func(t *testing.T) {
			run(t, func(w *world) {
				w.theirs[0].write("a", "b", "c")
				w.requireCaughtUp()
				test(w, &w.theirs[0])
			})
		})
	}
}

func TestCopiesFromEachKindOfSource(t *testing.T) {
	for name, configure := range map[string]func(*world){
		"current":      func(*world) {},
		"no topic ids": func(w *world) { w.topicID = cluster.TopicID{} },
		"no Fetch 13":  func(w *world) { w.maxFetchVersion = 12 },
		"no sessions":  func(w *world) { w.declinesSessions = true },
		"trimmed":      func(w *world) { w.theirs[0].trim(1 << 40) },
	} {
		t.Run(name, func(t *testing.T) {
			run(t, func(w *world) {
				configure(w)
				for i := range 4 {
					w.theirs[i%2].write("a", "b")
					w.requireCaughtUp()
				}
				require.Zero(w.t, w.state().Skipped)
				w.requests, w.listed = 0, 0
				w.requireCaughtUp()
				require.InDelta(w.t, 10, w.requests, 1)
				require.Equal(w.t, w.declinesSessions, w.listed > 0, "whether idle partitions are listed")
			})
		})
	}
}

func TestReplacedRecordIsFoundAfterEachInterruption(t *testing.T) {
	after := func(interrupt func(*world)) func(*world, *batches) {
		return func(w *world, theirs *batches) {
			interrupt(w)
			theirs.remove(2)
			theirs.write("x", "y")
			w.requireStops("different record at offset 2")
		}
	}
	runAll(t, map[string]func(*world, *batches){
		"their election": after(func(w *world) { w.epoch++ }),
		"our election":   after(func(w *world) { w.leadership++ }),
		"lost session":   after(func(w *world) { w.sessionEpoch = 0 }),
		"outage":         after(func(w *world) { w.down = errRefused; w.pass(time.Second); w.down = nil }),
	})
}

func TestSourceChanges(t *testing.T) {
	runAll(t, map[string]func(*world, *batches){
		"loses the last record": func(w *world, theirs *batches) {
			theirs.remove(2)
			w.requireStops("ends below offset 3")
		},
		"is shorter for a while": func(w *world, theirs *batches) {
			for range 2 {
				theirs.remove(1, 2)
				w.pass(25 * time.Second)
				theirs.write("b", "c")
				w.requireCaughtUp()
			}
		},
		"hides another record behind its high watermark": func(w *world, theirs *batches) {
			w.epoch, w.uncommitted = 1, 2
			theirs.remove(2)
			theirs.write("x", "y")
			w.pass(time.Minute)
			require.Empty(w.t, w.stopped)
			require.False(w.t, w.state().Compared)
			w.uncommitted = 0
			w.requireStops("different record")
		},
		"recreates and trims the topic": func(w *world, theirs *batches) {
			w.topicID = cluster.TopicID{2}
			theirs.trim(10)
			w.requireStops("created again")
		},
		"compacts the last record": func(w *world, theirs *batches) {
			w.epoch++
			theirs.write("d")
			theirs.remove(2)
			w.requireCaughtUp()
		},
		"trims while idle": func(w *world, theirs *batches) {
			theirs.trim(2)
			w.requireCaughtUp()
			w.epoch++
			theirs.trim(3)
			w.requireCaughtUp()
			require.Zero(w.t, w.state().Skipped)
		},
		"trims past our end": func(w *world, theirs *batches) {
			theirs.trim(10)
			theirs.write("k")
			w.requireCaughtUp()
			require.EqualValues(w.t, 7, w.state().Skipped)
		},
		"replaces a frozen leader": func(w *world, theirs *batches) {
			w.frozen, w.leader, w.epoch = 1, 2, 1
			theirs.write("d")
			w.pass(maxMetadataInterval)
			w.requireCaughtUp()
		},
		"is down": func(w *world, _ *batches) {
			w.down = errRefused
			w.pass(time.Minute)
			require.Contains(w.t, w.state().Reason, "connection refused")
			require.InDelta(w.t, 61, w.state().LagSeconds, 1)
			w.down = nil
			w.requireCaughtUp()
		},
	})
}

func TestMissedTombstones(t *testing.T) {
	outage := func(w *world, d time.Duration, removed ...cluster.Offset) {
		w.settings.CleanupPolicy, w.down = config.CleanupCompact, errRefused
		w.pass(d)
		w.theirs[0].write("d", "e")
		w.theirs[0].remove(removed...)
		w.down = nil
	}
	runAll(t, map[string]func(*world, *batches){
		"short outage": func(w *world, _ *batches) {
			w.pass(5 * time.Minute)
			outage(w, 9*time.Minute, 3)
			w.requireCaughtUp()
		},
		"nothing removed": func(w *world, _ *batches) { outage(w, 11*time.Minute); w.requireCaughtUp() },
		"long outage":     func(w *world, _ *batches) { outage(w, 11*time.Minute, 3); w.requireStops("tombstones") },
		"long retention": func(w *world, _ *batches) {
			w.settings.DeleteRetention = time.Hour
			outage(w, 11*time.Minute, 3)
			w.requireCaughtUp()
		},
		"new leader in time": func(w *world, _ *batches) { outage(w, time.Minute, 3); w.leadership++; w.requireCaughtUp() },
		"new leader too late": func(w *world, _ *batches) {
			outage(w, 11*time.Minute, 3)
			w.leadership++
			w.requireStops("tombstones")
		},
	})
}

func TestMissedMarkers(t *testing.T) {
	// The mirror has a transaction's records at 3 and 4. Then come a plain record, the marker at 6, and another
	// transaction.
	compacted := func(stops bool, compact func(theirs *batches)) func(*world, *batches) {
		return func(w *world, theirs *batches) {
			theirs.writeInTxn("d")
			theirs.writeInTxn("e")
			w.requireCaughtUp()
			theirs.write("f")
			theirs.endTxn(recordbatch.ControlAbort)
			theirs.writeInTxn("g")
			theirs.endTxn(recordbatch.ControlCommit)
			compact(theirs)
			if stops {
				w.requireStops("transaction at offset 3")
			} else {
				w.requireCaughtUp()
			}
		}
	}
	runAll(t, map[string]func(*world, *batches){
		"marker removed":        compacted(true, func(l *batches) { l.remove(3, 4, 6) }),
		"marker emptied":        compacted(true, func(l *batches) { l.remove(3, 4); l.empty(6) }),
		"marker before the gap": compacted(false, func(l *batches) { l.remove(3, 4, 7) }),
		"last record stays":     compacted(false, func(l *batches) { l.remove(3, 5) }),
		"first record stays":    compacted(false, func(l *batches) { l.remove(4, 5) }),
		"records deleted":       compacted(false, func(l *batches) { l.remove(5); l.trim(5) }),
		"empty batch stays":     compacted(false, func(l *batches) { l.remove(3, 5); l.empty(4) }),
	})
}

// Each fault of partition 0 must be named, store nothing, spare partition 1, and end with its cause.
func TestFaultOfOnePartition(t *testing.T) {
	fault := func(reason string, begin func(*world)) func(*world, *batches) {
		return func(w *world, theirs *batches) {
			begin(w)
			theirs.write("d")
			w.pass(40 * time.Second)
			require.Contains(w.t, w.state().Reason, reason)
			require.Len(w.t, w.ours[0].all, 3)
			require.Less(w.t, w.requests, 1000)
			w.theirs[1].write("a")
			w.pass(idleWait + 10*time.Millisecond)
			require.Len(w.t, w.ours[1].all, 1)

			w.tamper, w.notReady[0] = nil, nil
			theirs.trim(theirs.end() - 1)
			w.pass(tooLargePause)
			w.requireCaughtUp()
		}
	}
	type response = kmsg.FetchResponseTopicPartition
	answers := func(reason string, tamper func(*response)) func(*world, *batches) {
		return fault(reason, func(w *world) { w.tamper = tamper })
	}
	flips := func(reason string, position int, bits byte) func(*world, *batches) {
		return answers(reason, func(p *response) {
			if len(p.RecordBatches) > 0 {
				p.RecordBatches[position] ^= bits
			}
		})
	}
	runAll(t, map[string]func(*world, *batches){
		"full disk":   fault(partition.ErrDiskFull.Error(), func(w *world) { w.notReady[0] = partition.ErrDiskFull }),
		"large batch": fault("larger than 100 MiB", func(w *world) { w.theirs[0].write(tooLarge) }),
		"denied": answers("Read on the topic", func(p *response) {
			p.ErrorCode = kerr.TopicAuthorizationFailed.Code
		}),
		"unknown code":    answers("the source answers", func(p *response) { p.ErrorCode = 30000 }),
		"start above end": answers("log start offset 99", func(p *response) { p.LogStartOffset = 99 }),
		"negative end":    answers("high watermark -5", func(p *response) { p.HighWatermark = -5 }),
		"redirect": answers("replica.selector.class", func(p *response) {
			p.PreferredReadReplica, p.RecordBatches = 2, nil
		}),
		"other partition": fault(errOmitted.Error(), func(w *world) {
			w.epoch++
			w.tamper = func(p *response) { p.Partition = -9 }
		}),
		"negative offset": flips("impossible offsets", 0, 0x80),
		"distant offset":  flips(errNoRecords.Error(), 1, 1),
		"negative length": flips("impossible length", 8, 0x80),
		"endless batch":   flips(errNoRecords.Error(), 8, 0x7f),
		"format 1":        flips("message format 2", 16, 3),
		"damaged record":  flips("checksum", 67, 1),
	})
}

func TestPace(t *testing.T) {
	runAll(t, map[string]func(*world, *batches){
		"followers catch up": func(w *world, theirs *batches) {
			w.notReady[0] = partition.ErrMirrorBacklog
			theirs.write("d")
			w.pass(checkInterval)
			require.EqualValues(w.t, 1, w.state().Lag)
			w.notReady[0] = nil
			w.pass(3 * busyWait)
			require.Zero(w.t, w.state().Lag)
		},
		"a full disk is freed by the source's retention": func(w *world, theirs *batches) {
			w.notReady[0] = partition.ErrDiskFull
			theirs.write("d")
			w.pass(time.Minute)
			theirs.write("e")
			theirs.trim(2)
			w.pass(5 * time.Second)
			require.EqualValues(w.t, 2, w.ours[0].start)
			require.EqualValues(w.t, 2, w.state().Lag)
		},
		"rate": func(w *world, theirs *batches) {
			w.assign(10_000)
			theirs.write(slices.Repeat([]string{strings.Repeat("x", 1000)}, 300)...)
			w.pass(10 * time.Second)
			require.InDelta(w.t, 100_000, w.m.copiedBytes.Load(), 10_000)
			w.assign(0)
			w.requireCaughtUp()
		},
		"rate below one batch": func(w *world, theirs *batches) {
			w.assign(10)
			theirs.write(slices.Repeat([]string{strings.Repeat("x", 1000)}, 10)...)
			w.pass(400 * time.Second)
			require.InDelta(w.t, 5000, w.m.copiedBytes.Load(), 1100)
		},
	})
}
