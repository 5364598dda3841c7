package ready

import (
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"iter"
	"os"
	"path/filepath"
	"strings"

	"strandline/internal/disk"
	"strandline/metadata/config"
	"strandline/metadata/image"
)

// Announcement is the content of the ready log line and the ready file.
type Announcement struct {
	NodeID    int32    `json:"node.id"`
	ClusterID string   `json:"cluster.id"`
	Listeners []string `json:"listeners"`
	Admin     string   `json:"admin"`
	Data      string   `json:"data"`
	Tier      string   `json:"tier"`
	StartMS   int64    `json:"start_ms"`
	// Console is the console's URL, or "off" and the reason. Only the banner has it.
	Console string `json:"-"`
	// BackupGaps is the result of the function of that name. The ready file lacks it.
	BackupGaps string `json:"-"`
	// Temporary is the folder that the stop removes, if any.
	Temporary string `json:"temporary,omitempty"`
	// Schemas is the URL of the schema registry, if it listens.
	Schemas string `json:"schemas,omitempty"`
}

// TierOff is the value of Announcement.Tier if no object store is configured and no topic is tiered.
const TierOff = "off"

// TierLabel returns the object store's URL, or TierOff, for the start-up announcement. switchedOff is true if tiering
// is disabled because the brokers have different stores.
func TierLabel(b config.Broker, topics iter.Seq[*image.Topic], switchedOff bool) string {
	if switchedOff {
		return TierOff
	}
	if b.Store.Explicit || b.TierByDefault || b.TierCompactedByDefault {
		return b.Store.URL
	}
	for topic := range topics {
		if topic.Tiered {
			return b.Store.URL
		}
	}
	return TierOff
}

// BackupGaps says what the backup in a configured store lacks, with the key that adds it. It returns "" if nothing is
// lacking, or if the broker keeps no backup.
func BackupGaps(b config.Broker, img *image.Image) string {
	waived := config.EffectiveTopic(config.Layers{Static: b.Static}).TierCopyMaxLag == config.Forever
	if !b.Store.Explicit || b.Store.Attached || waived {
		return ""
	}
	if img.RecoveryWindow(b.TierRecoveryWindow) == 0 {
		return "a deletion cannot be undone (" + config.RecoveryWindowKey + "=0)"
	}
	return ""
}

// Announce writes the ready file and then prints the banner, so the file exists
// once the banner appears.
func Announce(out io.Writer, command, version string, b config.Broker, announcement Announcement) error {
	if b.ReadyFile != "" {
		if err := writeFile(b.ReadyFile, announcement); err != nil {
			return err
		}
	}
	printBanner(out, command, version, b, announcement)
	return nil
}

// writeFile writes the ready file atomically, by renaming a temporary file.
func writeFile(name string, announcement Announcement) error {
	data, err := json.Marshal(announcement)
	if err != nil {
		return err
	}
	if err := disk.WriteFileUnsynced(disk.PublicOS(), name, append(data, '\n')); err != nil {
		return fmt.Errorf("ready.file: %w", err)
	}
	return nil
}

// CheckFile returns an error if ready.file could not be written. It leaves nothing on the disk. The file's directory
// may be missing if the server will create it, that is, if it is in dirsCreatedAtStart or is a parent of such a
// directory.
func CheckFile(name string, dirsCreatedAtStart []string) error {
	refuse := func(reason string) error {
		return fmt.Errorf("ready.file %s: %s", name, reason)
	}
	if info, err := os.Stat(name); err == nil && info.IsDir() {
		return refuse("it is a directory: name a file in it")
	}
	dir, err := filepath.Abs(filepath.Dir(name))
	if err != nil {
		return refuse(err.Error())
	}
	info, err := os.Stat(dir)
	switch {
	case errors.Is(err, os.ErrNotExist):
		for _, m := range dirsCreatedAtStart {
			if m, err := filepath.Abs(m); err == nil && strings.HasPrefix(m+"/", strings.TrimSuffix(dir, "/")+"/") {
				return nil
			}
		}
		return refuse("its folder " + dir + " does not exist: make it, or name another file")
	case err != nil:
		return refuse(err.Error())
	case !info.IsDir():
		return refuse(dir + " is not a folder")
	}
	tmp, err := os.CreateTemp(dir, ".ready-*")
	if err != nil {
		return refuse(fmt.Sprintf("no file can be made in %s: %v", dir, errors.Unwrap(err)))
	}
	return errors.Join(tmp.Close(), os.Remove(tmp.Name()))
}

// printBanner prints the start-up banner, the server's only standard output. command is how the
// program was called, so that the lines can be pasted.
func printBanner(out io.Writer, command, version string, b config.Broker, announcement Announcement) {
	if announcement.Tier == TierOff {
		announcement.Tier += " (topics stay on the local disk; set remote.store.url to tier them)"
	}
	bootstrap := ""
	if len(announcement.Listeners) > 0 {
		_, bootstrap, _ = strings.Cut(announcement.Listeners[0], "://")
	}
	flag := ""
	if bootstrap != "localhost:9092" {
		flag = " -b " + bootstrap
	}
	if len(b.AdvertisedListeners) > 0 &&
		(b.UsesTLS(b.AdvertisedListeners[0].Name) || b.UsesSASL(b.AdvertisedListeners[0].Name)) {
		flag += " --command-config CLIENT.properties"
	}
	member := len(b.Peers()) > 0 || !b.HasRole(config.RoleBroker)
	metadata, err := filepath.Abs(b.MetadataLogDir)
	if err != nil {
		metadata = b.MetadataLogDir
	}
	fmt.Fprintf(out, "strandline %s is ready\n", version)
	if member {
		fmt.Fprintf(out, "  node       %d (%s) of cluster %s\n",
			announcement.NodeID, strings.Join(b.Roles, ", "), announcement.ClusterID)
	}
	if !b.HasRole(config.RoleBroker) {
		flag = " --admin " + announcement.Admin
		switch {
		case b.HasLogins(): // a controller takes no Kafka login
			flag = " -b BROKER:PORT --command-config CLIENT.properties"
		case announcement.Admin == "":
			flag = " -b BROKER:PORT"
		}
		fmt.Fprintf(out, "  admin      %s\n  data       %s\n\nTry, in another terminal:\n  %s cluster status%s\n",
			announcement.Admin, metadata, command, flag)
		return
	}
	first := fmt.Sprintf("echo hello | %[1]s produce greetings%[2]s\n  %[1]s consume greetings --exit-at-end%[2]s",
		command, flag)
	storeLabel := "tier"
	if b.Store.Attached {
		storeLabel = "source"
		announcement.Tier += " (another cluster's store, which this one only reads)"
		first = fmt.Sprintf("%s topic list%s", command, flag)
	}
	if announcement.BackupGaps != "" {
		announcement.Tier += "\n  backup     " + announcement.BackupGaps
	}
	if announcement.Temporary != "" {
		announcement.Tier += "\n  temporary  " + announcement.Temporary +
			" (removed at the stop; --data-dir keeps the data)"
	}
	schemas := ""
	if announcement.Schemas != "" {
		schemas = "\n  schemas    " + announcement.Schemas
	}
	fmt.Fprintf(out, `  clients    %s
  admin      %s
  console    %[7]s%[8]s
  data       %[3]s
  metadata   %[11]s
  %-10[10]s %[4]s

Try, in another terminal:
  %[9]s
  %[5]s tier status%[6]s
`, strings.Join(announcement.Listeners, ", "), announcement.Admin, announcement.Data, announcement.Tier, command, flag,
		announcement.Console, schemas, first, storeLabel, metadata)
	if member {
		fmt.Fprintf(out, "  %s cluster status%s\n", command, flag)
	}
}
