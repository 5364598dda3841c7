package location

import (
	"encoding/json"
	"errors"
	"fmt"
	"log/slog"
	"os"
	"path"
	"slices"

	"strandline/internal/disk"
	"strandline/tiering/objstore"
)

const (
	// storeRecordName, in metadata.log.dir, says which store the live remote segments of
	// this node's catalog are in. The catalog has the location's id, which only the store
	// itself can match with an address.
	storeRecordName = "remote-store.json"
	// claimRecordName lists the processes that ran on these disks, which tells them from
	// those of a copy. It is in metadata.log.dir. Each log directory has a mirror,
	// which stays current when only the metadata is restored.
	claimRecordName = "remote-claim.json"
	// acceptLossName is a file that an operator creates in metadata.log.dir to let one
	// start go on without missing remote records. That start removes it.
	acceptLossName = "accept-data-loss"
)

// Files gives access to the local files in which a node records its object store and its claims to that store.
type Files struct {
	FS disk.FS
	// Ballast is FS with space reserved for writes to MetadataDir.
	Ballast     disk.FS
	MetadataDir string
	LogDirs     []string
	Logger      *slog.Logger
}

func (f Files) path(name string) string { return path.Join(f.MetadataDir, name) }

func (f Files) exists(name string) bool {
	_, err := f.FS.Stat(name)
	return err == nil
}

// AcceptsLoss reports whether the operator lets this start go on without missing records.
func (f Files) AcceptsLoss() bool { return f.exists(f.path(acceptLossName)) }

// WithAcceptLossHint extends err with how to start without the missing records.
func (f Files) WithAcceptLossHint(err error) error {
	return fmt.Errorf("%w. To start without the missing records, run: touch %s", err, f.path(acceptLossName))
}

// RemoveAcceptLossFile removes the operator's consent to a loss, which is valid for one start.
func (f Files) RemoveAcceptLossFile() error { return f.remove(acceptLossName) }

func (f Files) hasClaimMirror() bool {
	return slices.ContainsFunc(f.LogDirs, func(dir string) bool { return f.exists(path.Join(dir, claimRecordName)) })
}

// ClaimRecordRemoved reports whether the operator removed the claim record. That takes
// the store over from a process that may have uploaded more.
func (f Files) ClaimRecordRemoved() bool {
	return f.hasClaimMirror() && !f.exists(f.path(claimRecordName))
}

// ForgetRestoredClaims removes remote-claim.json after a metadata repair, unless a log directory mirrors it. The outdated file
// would make this broker's own later claims look like those of a process on a copy of its disks.
func (f Files) ForgetRestoredClaims() error {
	if f.hasClaimMirror() {
		return nil
	}
	return f.remove(claimRecordName)
}

func (f Files) remove(name string) error {
	if !f.exists(f.path(name)) {
		return nil
	}
	if err := f.FS.Remove(f.path(name)); err != nil {
		return err
	}
	return f.FS.SyncDir(f.MetadataDir)
}

func (f Files) loadClaims() ([]byte, error) {
	data, err := disk.ReadFile(f.FS, f.path(claimRecordName))
	if errors.Is(err, os.ErrNotExist) {
		return nil, nil // the operator removed the record to take the store over, so ignore its mirrors
	}
	if err != nil {
		return nil, err
	}
	for _, dir := range f.LogDirs {
		if mirror, err := disk.ReadFile(f.FS, path.Join(dir, claimRecordName)); err == nil {
			data = mergeClaimRecords(data, mirror)
		}
	}
	return data, nil
}

func (f Files) saveClaims(data []byte) error {
	if err := disk.WriteFileAtomic(f.Ballast, f.path(claimRecordName), data); err != nil {
		return err
	}
	for _, dir := range f.LogDirs {
		// A full or failed log directory must not stop the tier.
		if err := disk.WriteFileAtomic(f.FS, path.Join(dir, claimRecordName), data); err != nil {
			f.Logger.Debug("the claim record was not mirrored", "dir", dir, "err", err)
		}
	}
	return nil
}

func (f Files) readStoreRecord() (objstore.Location, error) {
	name := f.path(storeRecordName)
	var l objstore.Location
	data, err := disk.ReadFile(f.FS, name)
	if errors.Is(err, os.ErrNotExist) {
		return l, nil
	}
	if err != nil {
		return l, &RefusedError{fmt.Errorf("%s: %w", name, err)}
	}
	if err := json.Unmarshal(data, &l); err != nil {
		return l, &RefusedError{fmt.Errorf(
			"%s is damaged: %w (the next start writes it again: make sure that remote.store.url names the store that this node last used, and run: rm %s)", name, err, name)}
	}
	return l, nil
}
