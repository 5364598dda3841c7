package journal

import (
	"slices"
	"time"

	"strandline/internal/cluster"
	"strandline/metadata/config"
	"strandline/metadata/image"
	"strandline/metadata/request"
)

const (
	defaultInterval = 10 * time.Second
	// formingMax is the age from which a cluster is taken to be whole, although it lacks a node that its files name.
	formingMax = time.Hour
)

// askedInterval returns what the key or its default asks of a broker that has started at some time. 0 means no journal.
func askedInterval(img *image.Image, b *config.Broker, started time.Time) time.Duration {
	if b.SetsJournal(img.BrokerConfig(cluster.NoBroker)) {
		return img.JournalInterval(b.JournalEvery)
	}
	ownsBucket := config.IsBucketURL(b.Store.URL) && !b.Store.Attached
	if !ownsBucket || img.RecoveryWindow(b.TierRecoveryWindow) < erasureMin {
		return 0
	}
	if spansZones(img) || runsBesideOlderRelease(img) || isForming(img, b.ConfiguredVoters(), started) {
		return 0
	}
	return defaultInterval
}

// spansZones counts stopped brokers too, so that the outage of a zone starts no journal.
func spansZones(img *image.Image) bool {
	zone := ""
	for _, b := range img.Brokers() {
		if zone != "" && b.Rack != "" && b.Rack != zone {
			return true
		}
		zone = max(zone, b.Rack) // a broker without a rack leaves the zone as it is
	}
	return false
}

// runsBesideOlderRelease reports whether a broker of release 0.17 runs. Such a broker would write no journal, warn of
// that, and close the others' journal whenever it is empty.
func runsBesideOlderRelease(img *image.Image) bool {
	return slices.ContainsFunc(img.Brokers(), func(b *image.Broker) bool {
		_, knowsDefault := b.Features[image.DefaultJournalFeature]
		return !knowsDefault && !b.Fenced
	})
}

// isForming reports whether a new cluster awaits brokers, which may be in other zones. The age of the cluster is taken
// at the broker's start, so that the answer changes only with the metadata.
func isForming(img *image.Image, voters int, started time.Time) bool {
	// A journal that has started goes on.
	if img.JournalState() != request.JournalAbsent {
		return false
	}
	awaitsNode := max(1, len(img.Nodes())) < voters || slices.ContainsFunc(img.Nodes(), func(n request.Node) bool {
		_, registered := img.Broker(n.ID)
		return slices.Contains(n.Roles, config.RoleBroker) && !registered
	})
	if !awaitsNode && len(img.Brokers()) >= voters {
		return false
	}
	// No file names the brokers that are no voters. The first topic shows that enough of them have joined.
	for t := range img.Topics() {
		isOld := started.Sub(time.UnixMilli(t.CreatedMs)) > formingMax
		if !cluster.IsInternalTopic(t.Name) && (!awaitsNode || isOld) {
			return false
		}
	}
	return true
}
