package replicas

import (
	"fmt"
	"maps"
	"slices"
	"strings"

	"strandline/internal/hold"
	"strandline/metadata/config"
)

// raisedLimitsHold names the keys and the brokers whose values keep records of these replicas on their disk, beyond
// what this broker's file keeps. It returns nil if there are none.
func (re *Retention) raisedLimitsHold(replicas []*replica) *hold.Hold {
	img := re.settings.image()
	keepers := map[string]bool{}
	paused := map[hold.Work]bool{}
	for _, r := range replicas {
		topic, exists := img.TopicByID(r.Meta.Topic)
		if !exists || re.uploadsFreeSpace(r) {
			continue
		}
		for _, limit := range re.settings.raised(img, topic) {
			if work, delays := workDelayedBy(limit, r.p.Settings()); delays {
				keepers[fmt.Sprintf("%s of broker %d", limit.Key.BrokerKey, limit.Broker)] = true
				paused[work] = true
			}
		}
	}
	if len(keepers) == 0 {
		return nil
	}
	return &hold.Hold{
		Code:   hold.BrokerKeepsMore,
		Pauses: slices.Sorted(maps.Keys(paused)),
		Reason: "the brokers' defaults differ, and records are kept for " +
			strings.Join(slices.Sorted(maps.Keys(keepers)), " and "),
		Remedy:   "make room on the disk, and compare the values in `strandline cluster status`",
		Override: "if a topic should keep less, set the key on that topic, which deletes those records",
	}
}

// workDelayedBy returns the work on a topic's local log that a raised limit delays, if any.
func workDelayedBy(limit config.Limit, t config.Topic) (_ hold.Work, delays bool) {
	switch limit.Key {
	case config.AgeLimit, config.SizeLimit:
		return hold.Retention, t.CleanupPolicy.Delete()
	case config.PolicyLimit:
		if t.CleanupPolicy.Delete() && !limit.Policy().Delete() {
			return hold.Retention, true
		}
	}
	return hold.Compaction, isCompactedLocally(t) || t.KeepsWholeLogs
}

// keeperNote returns a suffix for the errors of a full directory that names the other brokers which keep records in it,
// or "".
func (d *dir) keeperNote() string {
	if noted := d.room.holds.Load(); noted != nil {
		for _, h := range *noted {
			if h.Code == hold.BrokerKeepsMore {
				return "; " + h.Reason
			}
		}
	}
	return ""
}

// shortageError tells a producer why the directory counts as full.
func (d *dir) shortageError() error { return fmt.Errorf("%w%s", d.shortage(), d.keeperNote()) }
