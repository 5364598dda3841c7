package doctor

import (
	"cmp"
	"fmt"
	"maps"
	"slices"
	"strconv"
	"strings"
	"time"

	"strandline/admin/output"
	"strandline/admin/report"
	"strandline/admin/units"
	"strandline/internal/cluster"
	"strandline/internal/finding"
	"strandline/internal/hold"
	"strandline/metadata/config"
	"strandline/tiering/archive"
	"strandline/tiering/objstore"
)

func (e *examination) checkBackup() {
	brokers := e.brokersWithConfig()
	if slices.ContainsFunc(brokers, func(n Node) bool { return n.fileValue("remote.attach.url") != "" }) {
		e.checkAttachedTopics()
		return
	}
	missing := nodesByText{}
	var inFolder []cluster.BrokerID
	for _, n := range brokers {
		switch url := n.fileValue("remote.store.url"); {
		case url == "":
			missing.add("remote.store.url is not set, so any tiered topic is in the default folder ./data/tier", n.ID)
		case url == "mem:":
			missing.add("the store is in the broker's memory", n.ID)
		case strings.HasPrefix(url, "file:"):
			inFolder = append(inFolder, n.ID)
		}
	}
	e.addDetailed(missing, Finding{
		Code:   codeNoStore,
		Text:   "There is no backup, so every record is lost with the brokers' disks.",
		Remedy: "Set remote.store.url to a bucket on every node. Copy an existing tier there first, with `strandline tier move`.",
	})
	if len(inFolder) > 0 {
		e.skip(Unchecked{
			Subject: "the store",
			Reason:  "it is a folder, which is a backup only if it is on other disks than the brokers'",
			Nodes:   inFolder,
		})
	}
	if len(brokers) > 0 && len(missing.nodes()) == len(brokers) {
		return // the findings below would only repeat that there is no store
	}
	e.checkStoreAccess()
	e.checkTopicBackups()
	if len(brokers) > 0 { // a window needs a store, and only a broker's keys show that there is one
		e.checkRecoveryWindow()
		e.checkJournal()
	}
}

// checkAttachedTopics is for a cluster that only reads another cluster's store, and cannot have one of its own.
func (e *examination) checkAttachedTopics() {
	e.add(Finding{
		Code: codeNoTopicBackup,
		Text: "An attached cluster uploads nothing, so new records of these topics are lost with the brokers' disks.",
		Topics: e.topicsWhere(func(t Topic) bool {
			return !cluster.IsInternalTopic(t.Name) && !t.Config.Attach.ReadOnly()
		}),
		Remedy: "Write the records that you must keep to a cluster with a remote.store.url.",
	})
	e.checkStoreAccess()
}

func (e *examination) checkStoreAccess() {
	faults, noBucket := nodesByText{}, nodesByText{}
	unusable := Finding{
		Code: codeStoreFails,
		Text: "The brokers cannot rely on the store, so the backup may be falling behind.",
	}
	for _, n := range e.statusNodes() {
		if n.StoreErrorCode == objstore.CodeNoBucket {
			noBucket.add(n.StoreError, n.ID)
		} else if text := cmp.Or(n.StoreError, n.Recovery); text != "" {
			faults.add(text, n.ID)
			unusable.addRemedy(unusableStoreRemedy(n))
			unusable.addCase(unusableStoreCauses(n)...)
		}
		e.storeFaults = append(e.storeFaults, n.StoreErrorCode, n.RecoveryCode)
	}
	e.addDetailed(noBucket, Finding{
		Code:   codeNoBucket,
		Text:   "The store's bucket does not exist, so there is no backup.",
		Remedy: faultRemedies[objstore.CodeNoBucket],
	})
	e.addDetailed(faults, unusable)
}

// unusableStoreCauses returns the findings that may say better why a node cannot rely on the store.
func unusableStoreCauses(n report.Node) []finding.Code {
	switch {
	case n.StoreError == "" && (n.RecoveryCode == "" || n.RecoveryCode == hold.AwaitsResume):
		return []finding.Code{report.CodeNeedsRecovery}
	case n.StoreErrorCode == "": // the error of differing stores has no code
		return []finding.Code{report.CodeStoresDiffer}
	}
	return nil
}

func (e *examination) checkTopicBackups() {
	f := Finding{Code: codeNoTopicBackup, Text: "The records of these topics may never reach the store."}
	counts := map[string]int64{}
	settings := map[string]bool{}
	var compactedIsLocal, other bool
	for _, t := range e.Topics {
		// The backup has its own copy of the groups' offsets, and needs no transactions.
		if t.Config == nil || cluster.IsCoordinatorTopic(t.Name) || t.Config.Attach.ReadOnly() {
			continue
		}
		if reason := archive.UnboundedUploadLagReason(*t.Config); reason != "" {
			f.Topics = append(f.Topics, t.Name)
			counts[reason]++
			for _, setting := range settingsForBackup(*t.Config) {
				settings["--config "+setting] = true
			}
			if !t.Config.Tiered && t.Config.CleanupPolicy.Compact() {
				compactedIsLocal = true
			} else {
				other = true
			}
		}
	}
	for _, reason := range slices.Sorted(maps.Keys(counts)) {
		f.Details = append(f.Details, output.Pluralize(counts[reason], "topic")+": "+reason)
	}
	flags := strings.Join(slices.Sorted(maps.Keys(settings)), " ")
	const keepWholeLogs = "--config local.retention.bytes=-1"
	if compactedIsLocal && !other {
		flags += " " + keepWholeLogs
	}
	f.Remedy = "Run `strandline topic alter TOPIC " + flags + "`"
	if len(counts) > 1 {
		f.Remedy += ", with the keys that apply to each topic"
	}
	f.Remedy += "."
	if compactedIsLocal && other {
		f.Remedy += " For a compacted topic, add `" + keepWholeLogs + "`, so that its reads do not need the store."
	}
	e.add(f)
}

// settingsForBackup returns the settings that end every archive.UnboundedUploadLagReason of a topic.
func settingsForBackup(t config.Topic) (settings []string) {
	if !t.Tiered {
		settings = append(settings, "remote.storage.enable=true")
	}
	if t.TierCopyDisabled {
		settings = append(settings, "remote.log.copy.disable=false")
	}
	if t.DelaysUploads() {
		settings = append(settings, "remote.copy.lag.ms=0")
	}
	if t.TierCopyMaxLag == config.Forever {
		settings = append(settings, "remote.copy.max.lag.ms=3600000")
	}
	return settings
}

// checkRecoveryWindow covers controllers too, because they decide whether a deleted topic may return.
func (e *examination) checkRecoveryWindow() {
	windows := map[cluster.BrokerID]int64{}
	for _, n := range e.nodesWithConfig() {
		windows[n.ID] = n.Config.BrokerInt(config.RecoveryWindowKey)
	}
	for _, n := range e.statusNodes() {
		if n.RecoveryWindowMs != nil { // the window that applies, which may be another broker's
			windows[n.ID] = *n.RecoveryWindowMs
		}
	}
	f := Finding{Code: codeNoWindow, Text: "The deletion of a topic or of records cannot be undone."}
	var longest int64
	for _, id := range slices.Sorted(maps.Keys(windows)) {
		longest = max(longest, windows[id])
		if windows[id] == 0 {
			f.Nodes = append(f.Nodes, id)
		}
	}
	value, words := "1d", "a day"
	if longest > (24 * time.Hour).Milliseconds() { // a day would erase what another node's window keeps
		value, words = strconv.FormatInt(longest, 10), units.Millis(longest)
	}
	f.Remedy = fmt.Sprintf("`strandline cluster config set %s=%s` allows that for %s, and delays erasure as long.",
		config.RecoveryWindowKey, value, words)
	e.add(f)
}
