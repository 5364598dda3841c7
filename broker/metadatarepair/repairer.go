package metadatarepair

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"os"
	"path"
	"strconv"
	"strings"

	"strandline/broker/storage/logdir"
	"strandline/internal/cluster"
	"strandline/internal/disk"
	"strandline/metadata/access"
	"strandline/metadata/config"
	"strandline/metadata/watch"
)

// Files in metadata.log.dir; see FORMAT.md.
const (
	recoveryPendingFile = "recovery-pending"
	recoveryCountFile   = "recovery-count"
)

// ErrAttached refuses an attached node's older metadata.
var ErrAttached = fmt.Errorf("metadata.log.dir is older than the logs, and cannot be repaired, because %s is set. "+
	"Restore a newer metadata.log.dir. "+
	"Otherwise attach again with new directories, and keep the old ones: only they have the records that were written to this node",
	config.AttachURLKey)

// Config configures a Repairer.
type Config struct {
	FS       disk.FS
	Broker   config.Broker
	Dirs     *logdir.Dirs
	Metadata watch.Watch
	// FoundIndex is the index of the last metadata command before this start.
	FoundIndex uint64
	Logger     *slog.Logger
}

// Repairer compares a broker's metadata with its logs at startup, and repairs the metadata if it is older.
type Repairer struct {
	cfg    Config
	survey logdir.Inventory
	saved  checkpoint
	// behind is set if the metadata is outdated: the log directories refer to a higher metadata index.
	behind bool
	// logsPredateRepair is set if the logs were saved before the last repair of the metadata.
	logsPredateRepair bool
}

func (r *Repairer) self() cluster.BrokerID { return cluster.BrokerID(r.cfg.Broker.NodeID) }

func (r *Repairer) path(name string) string { return path.Join(r.cfg.Broker.MetadataLogDir, name) }

// Inspect finds out whether the metadata is older than the logs. Call it as soon as
// the metadata is open: every start raises its index, which would hide the difference (R1).
func Inspect(cfg Config) (*Repairer, error) {
	saved, damage := readCheckpoint(cfg.FS, cfg.Broker.LogDirs)
	if cfg.Metadata.Image().Clustered() {
		return &Repairer{cfg: cfg, saved: checkpoint{Repairs: saved.Repairs}}, nil
	}
	if damage != nil {
		const message = "a metadata checkpoint cannot be read and will be replaced; if metadata.log.dir was restored, check the topics' retention"
		cfg.Logger.Warn(message, "err", damage)
	}
	r := &Repairer{cfg: cfg, survey: cfg.Dirs.Inventory(), saved: saved}
	repairs, _, err := r.readNumberFile(recoveryCountFile)
	if err != nil {
		return nil, err
	}
	// A repair reuses metadata indexes, so indexes from before and after it cannot be compared.
	if r.saved.Repairs > repairs {
		r.cfg.FoundIndex = 0
	} else if r.saved.Repairs < repairs {
		r.logsPredateRepair, r.saved = r.saved.Index > 0, checkpoint{Repairs: repairs}
	}
	if index, pending, err := r.readNumberFile(recoveryPendingFile); pending || err != nil {
		r.cfg.FoundIndex, r.behind = min(index, r.cfg.FoundIndex), true
		return r, err
	}
	if r.behind = highestMetadataIndexInLogDirs(r.saved, r.survey) > r.cfg.FoundIndex; !r.behind {
		return r, nil
	}
	// Record the finding before any repair. A refused or interrupted start raises the index too, and once that has passed
	// the logs' index, the metadata would no longer look older (R1).
	return r, r.writeNumberFile(recoveryPendingFile, r.cfg.FoundIndex)
}

// HighestMetadataIndexInLogDirs returns the highest metadata index that the log directories refer to.
func HighestMetadataIndexInLogDirs(fs disk.FS, paths []string, dirs *logdir.Dirs) uint64 {
	saved, _ := readCheckpoint(fs, paths) // Inspect reports damage
	return highestMetadataIndexInLogDirs(saved, dirs.Inventory())
}

func highestMetadataIndexInLogDirs(saved checkpoint, survey logdir.Inventory) uint64 {
	seen := max(saved.Index, uint64(max(survey.StopEpoch, 0)))
	for _, f := range survey.Folders {
		seen = max(seen, f.Index)
	}
	return seen
}

// readNumberFile reads a file in metadata.log.dir. A damaged one counts as 0.
func (r *Repairer) readNumberFile(name string) (n uint64, found bool, err error) {
	data, err := disk.ReadFile(r.cfg.FS, r.path(name))
	if errors.Is(err, os.ErrNotExist) {
		return 0, false, nil
	}
	n, _ = strconv.ParseUint(strings.TrimSpace(string(data)), 10, 64)
	return n, true, err
}

func (r *Repairer) writeNumberFile(name string, n uint64) error {
	return disk.WriteFileAtomic(r.cfg.FS, r.path(name), fmt.Appendln(nil, n))
}

// IsBehind reports whether the metadata was older than the logs at this start.
func (r *Repairer) IsBehind() bool { return r.behind }

// Run gives older metadata the topics and counters that the log directories know of. Call it before any log is opened.
func (r *Repairer) Run(ctx context.Context) error {
	if !r.behind {
		return nil
	}
	if r.cfg.Broker.Store.Attached {
		return ErrAttached
	}
	r.cfg.Logger.Warn("metadata.log.dir is older than the logs; taking the topics from them",
		"dir", r.cfg.Broker.MetadataLogDir, "index", r.cfg.FoundIndex)
	if r.checkpointIsLost() {
		r.cfg.Logger.Warn("the log directories have no current "+checkpointName+", so topics may have the backup's configs",
			"remedy", "check their retention before `strandline tier resume`")
	}
	if r.cfg.Broker.Authorizer || r.cfg.Metadata.Image().Access() != (access.Tables{}) {
		r.cfg.Logger.Warn(access.RestoreWarning)
	}
	p := r.planTopics()
	err := r.restoreTopics(ctx, p)
	if err == nil {
		err = r.submit(ctx, r.raiseCountersRequest(p))
	}
	if err == nil {
		err = r.finishRepair()
	}
	if err != nil {
		return fmt.Errorf("repairing metadata.log.dir (the next start continues): %w", err)
	}
	return nil
}

// finishRepair records the repaired metadata's index in the log directories, and removes recoveryPendingFile.
func (r *Repairer) finishRepair() error {
	img := r.cfg.Metadata.Image()
	// The folders still name indexes of the lost metadata. The next start would take those for a sign of another restore.
	if err := r.cfg.Dirs.CapMetadataIndexes(img.Index(), cluster.NoBrokerEpoch); err != nil {
		return err
	}
	// Write the metadata's count before the checkpoint's. Inspect takes a checkpoint with the higher count as proof that
	// the metadata is older.
	r.saved.Repairs++
	if err := r.writeNumberFile(recoveryCountFile, r.saved.Repairs); err != nil {
		return err
	}
	if err := r.writeCheckpoint(img, r.cfg.Broker.LogDirs...); err != nil {
		return err
	}
	// This file goes last. The steps above erase the other evidence, so after a crash only it tells the next start to
	// finish (R1).
	if err := r.cfg.FS.Remove(r.path(recoveryPendingFile)); err != nil {
		return err
	}
	return r.cfg.FS.SyncDir(r.cfg.Broker.MetadataLogDir)
}
