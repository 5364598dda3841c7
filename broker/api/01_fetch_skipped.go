package api

import (
	"fmt"
	"sync"
	"time"

	"strandline/internal/event"
)

// A client is logged once in skipWarnInterval for each partition. That time has at most skipWarningsMax lines, and a
// client gets at most half of those that it finds left.
const (
	skipWarnInterval = time.Minute
	skipWarningsMax  = 100
)

// skipWarnings limits the lines of warnOfSkippedRecords.
type skipWarnings struct {
	mu         sync.Mutex
	began      time.Time // of the interval
	logged     map[skipKey]bool
	byClient   map[string]int
	hasGap     bool
	suppressed int // fetches since the last line
}

type skipKey struct{ client, partition string }

type skipVerdict int

const (
	skipLogged    skipVerdict = iota
	skipBeginsGap             // the interval's first skip for which no line is left
	skipLeftOut
)

// judge decides on the line for one fetch. With skipLogged, it returns how many fetches had none since the last line.
func (w *skipWarnings) judge(now time.Time, client, partition string) (_ skipVerdict, suppressed int) {
	w.mu.Lock()
	defer w.mu.Unlock()
	if now.Sub(w.began) >= skipWarnInterval {
		w.began = now
		w.logged = map[skipKey]bool{}
		w.byClient = map[string]int{}
		w.hasGap = false
	}
	key := skipKey{client, partition}
	if !w.logged[key] && w.byClient[client] < skipWarningsMax-len(w.logged) {
		w.logged[key] = true
		w.byClient[client]++
		suppressed, w.suppressed = w.suppressed, 0
		return skipLogged, suppressed
	}
	w.suppressed++
	if w.logged[key] || w.hasGap {
		return skipLeftOut, 0
	}
	w.hasGap = true
	return skipBeginsGap, 0
}

// warnOfSkippedRecords logs a consumer's fetch below the log start offset. The consumer then resets its position, and
// its next commit removes the last trace of the records that it never read.
func (f *fetchState) warnOfSkippedRecords(p *fetchPartition) {
	if p.code != codeOffsetOutOfRange || f.replica >= 0 || p.partition == nil || p.read.Offset < 0 {
		return
	}
	// Only a local read tells the log start offset, and the read that failed may have been a remote one.
	probe := p.read
	probe.MaxBytes, probe.MinOneBatch = 0, false
	result, _ := p.partition.Read(probe)
	start := result.LogStartOffset
	result.Release()
	if p.read.Offset >= start {
		return
	}
	client := f.call.Client.Identity()
	verdict, suppressed := f.h.skips.judge(time.Now(),
		fmt.Sprintf("%s %q", client.Address, client.ClientID), fmt.Sprintf("%s-%d", p.topic.Name, p.key.Partition))
	if verdict == skipBeginsGap {
		f.h.cfg.Logger.Warn("consumers skip deleted records in more partitions than this minute's warnings name",
			"topic", p.topic.Name, "client", f.call.Remote, client.LogAttr(), event.Key, event.Dropped)
	}
	if verdict != skipLogged {
		return
	}
	f.h.cfg.Logger.Warn(
		"a consumer asked for records that are already deleted",
		"topic",
		p.topic.Name,
		"partition",
		p.key.Partition,
		"client",
		f.call.Remote,
		client.LogAttr(),
		"offset",
		p.read.Offset,
		"log_start_offset",
		start,
		"skipped",
		start-p.read.Offset,
		"suppressed",
		suppressed,
		"remedy",
		"raise the topic's retention, or keep the consumer's lag below it; if the records arrived already expired, an earlier event has the remedy",
	)
}
