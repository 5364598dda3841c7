package configfile

import (
	"fmt"
	"os"
	"path/filepath"
	"slices"

	"strandline/metadata/config"
)

// checkFolders keeps --dev away from the data of another broker.
func (d Dev) checkFolders(b config.Broker, set map[string]Property) error {
	temporaryLogs := d.Temporary && sameDir(b.LogDirs[0], filepath.Join(d.Dir, "logs"))
	if temporaryLogs && holdsBrokerData(b.MetadataLogDir) {
		return fmt.Errorf(
			"metadata.log.dir=%s holds a cluster's metadata, but the logs of --dev are temporary, so its topics would have no records; "+
				"set that cluster's log.dirs too, or remove the key",
			b.MetadataLogDir,
		)
	}
	temporaryMetadata := d.Temporary && sameDir(b.MetadataLogDir, filepath.Join(d.Dir, "metadata"))
	if used := slices.IndexFunc(b.LogDirs, holdsBrokerData); temporaryMetadata && used >= 0 {
		return fmt.Errorf("%s in log.dirs holds a cluster's logs, but the metadata of --dev is temporary and new; "+
			"set that cluster's metadata.log.dir too, or remove the key", b.LogDirs[used])
	}
	isDataDir := func(dir string) bool { return sameDir(dir, d.Dir) }
	configured := isDataDir(b.MetadataLogDir) || slices.ContainsFunc(b.LogDirs, isDataDir)
	if holdsBrokerData(d.Dir) && !configured {
		// Kafka does not start with folders in its log directory that are no partitions.
		return fmt.Errorf("%s is a log or metadata directory of another broker, whose records --dev would not serve; "+
			"give --data-dir or KAFKA_LOG_DIRS an empty folder or volume", d.Dir)
	}
	if set[storeKey].Source == devSource && d.ranWithOtherSettings(b) {
		return fmt.Errorf(
			"%s has logs but no tier folder, so a broker with other settings wrote it, and the default retention could delete its records; "+
				"start that broker with its own configuration, repeat --attach if it was attached, or accept the defaults with --set %s=%s",
			d.Dir,
			storeKey,
			b.Store.URL,
		)
	}
	return nil
}

// ranWithOtherSettings reports whether Dir has partitions but lacks the tier that --dev makes before the first one.
// The folder ./data is exempt, because a broker without any settings opens it too.
func (d Dev) ranWithOtherSettings(b config.Broker) bool {
	logs := filepath.Join(d.Dir, "logs")
	if _, err := os.Stat(filepath.Join(d.Dir, "tier")); err == nil || sameDir(d.Dir, "data") ||
		!sameDir(b.LogDirs[0], logs) {
		return false
	}
	entries, _ := os.ReadDir(logs) // the node reports a folder that it cannot read
	return holdsBrokerData(logs) && slices.ContainsFunc(entries, os.DirEntry.IsDir)
}

// holdsBrokerData reports whether dir is a log or metadata directory, of Strandline or of Kafka.
func holdsBrokerData(dir string) bool {
	_, err := os.Stat(filepath.Join(dir, "meta.properties"))
	return err == nil
}

// sameDir reports whether two paths are equal, or lead to one existing folder.
func sameDir(a, b string) bool {
	infoA, errA := os.Stat(a)
	infoB, errB := os.Stat(b)
	return filepath.Clean(a) == filepath.Clean(b) || (errA == nil && errB == nil && os.SameFile(infoA, infoB))
}
