package image

import (
	"maps"
	"slices"
	"strconv"
	"time"

	"strandline/internal/cluster"
	"strandline/metadata/command"
	"strandline/metadata/config"
)

// The default recovery window of an existing topic is closed, so that what retention deletes leaves the store. A trim
// opens it, and so does a change that keeps less (controller N20). It closes config.DefaultRecoveryWindow later.

// OpeningsFeature is registered by brokers that open a window before a trim. Release 0.16 does not. It has no levels.
const OpeningsFeature = "strandline.openings"

const (
	// openingsEpochKey has the last controller epoch whose controller stores openings. One of release 0.16 does not.
	openingsEpochKey = "controller-epoch"
	allTopicsKey     = "all"
	// openingStep is added to the time of a topic's opening, so that a series of trims stores few.
	openingStep = time.Minute
)

// KnowsOpenings reports whether the controller and every running broker store openings. Otherwise a mistake can go
// unnoticed, so every window counts as open.
func (i *Image) KnowsOpenings() bool {
	trimsUnnoticed := func(b *Broker) bool {
		_, opens := b.Features[OpeningsFeature]
		return !opens && !b.Fenced
	}
	return i.configs[openingsPseudoBroker][openingsEpochKey] == strconv.Itoa(int(i.ControllerEpoch())) &&
		!slices.ContainsFunc(i.brokers, trimsUnnoticed)
}

// KnownOpeningsRecords returns the records that a controller proposes in the first command of its epoch.
func KnownOpeningsRecords(epoch cluster.ControllerEpoch) []command.Record {
	return pseudoBrokerConfigRecords(openingsPseudoBroker, []command.ConfigChange{
		{Key: openingsEpochKey, Value: strconv.Itoa(int(epoch))},
	})
}

// WindowIsOpen reports whether the default window keeps what a topic deletes now.
func (i *Image) WindowIsOpen(id cluster.TopicID, now time.Time) bool {
	return !i.KnowsOpenings() || now.Before(i.WindowClosesAt(id))
}

// WindowClosesAt returns when a topic's last opening ends, or the zero time if it has none.
func (i *Image) WindowClosesAt(id cluster.TopicID) time.Time {
	openedMs := i.openedMs(id.String())
	if t, exists := i.TopicByID(id); exists && t.CreatedMs <= i.openedMs(allTopicsKey) {
		openedMs = max(openedMs, i.openedMs(allTopicsKey))
	}
	if openedMs == 0 {
		return time.Time{}
	}
	return time.UnixMilli(openedMs).Add(config.DefaultRecoveryWindow)
}

// openedMs returns the time of an opening, or 0 if there is none.
func (i *Image) openedMs(key string) int64 {
	text, opened := i.configs[openingsPseudoBroker][key]
	if !opened {
		return 0 // each replica asks, and the error of ParseInt would be an allocation
	}
	ms, _ := strconv.ParseInt(text, 10, 64)
	return ms
}

// OpenAllWindowsRecords returns the records that open the windows of the topics that exist now. It returns nil once
// they are applied.
func (i *Image) OpenAllWindowsRecords(now time.Time) []command.Record {
	if i.openedMs(allTopicsKey) >= now.UnixMilli() {
		return nil
	}
	return pseudoBrokerConfigRecords(openingsPseudoBroker, []command.ConfigChange{
		{Key: allTopicsKey, Value: strconv.FormatInt(now.UnixMilli(), 10)},
	})
}

// OpenWindowsRecords returns the records that open the topics' windows, and forget the openings that have ended. It
// returns nil once they are applied.
func (i *Image) OpenWindowsRecords(ids []cluster.TopicID, now time.Time) []command.Record {
	next := map[string]string{}
	for _, id := range ids {
		if i.openedMs(id.String()) < now.UnixMilli() {
			next[id.String()] = strconv.FormatInt(now.Add(openingStep).UnixMilli(), 10)
		}
	}
	if len(next) == 0 {
		return nil
	}
	stored := i.configs[openingsPseudoBroker]
	kept := map[string]string{}
	for key, value := range stored {
		if key == openingsEpochKey || now.Sub(time.UnixMilli(i.openedMs(key))) < config.DefaultRecoveryWindow {
			kept[key] = value
		}
	}
	maps.Copy(kept, next)
	return pseudoBrokerConfigRecords(openingsPseudoBroker, command.ChangesBetween(stored, kept))
}
