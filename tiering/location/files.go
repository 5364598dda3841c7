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
	// storeAddressFileName is the file in metadata.log.dir that records the address of the store holding the live remote
	// segments. The catalog itself records only the location id, not the address.
	storeAddressFileName = "remote-store.json"
	// claimRecordFileName is the file in metadata.log.dir that lists the processes that have run on these disks, to
	// distinguish them from processes on a copy of the disks. Each log directory has a mirror of the file, which
	// stays current if only the metadata is restored from a backup.
	claimRecordFileName = "remote-claim.json"
	// acceptDataLossFileName is the file that an operator creates in metadata.log.dir to let the node start once although
	// remote records are missing. The node removes the file during that startup.
	acceptDataLossFileName = "accept-data-loss"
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

// AcceptsLoss reports whether the accept-data-loss file exists, which lets the node start although records are missing.
func (f Files) AcceptsLoss() bool { return f.exists(f.path(acceptDataLossFileName)) }

// WithAcceptLossHint extends err with how to start without the missing records.
func (f Files) WithAcceptLossHint(err error) error {
	return fmt.Errorf("%w. To start without the missing records, run: touch %s", err, f.path(acceptDataLossFileName))
}

// RemoveAcceptLossFile removes the accept-data-loss file, so that it applies to one startup only.
func (f Files) RemoveAcceptLossFile() error { return f.remove(acceptDataLossFileName) }

func (f Files) hasClaimMirror() bool {
	return slices.ContainsFunc(f.LogDirs, func(dir string) bool { return f.exists(path.Join(dir, claimRecordFileName)) })
}

// ClaimRecordRemoved reports whether the operator deleted remote-claim.json. Doing so forces this broker to take the
// store over from another process, which may have uploaded segments that this broker does not know.
func (f Files) ClaimRecordRemoved() bool {
	return f.hasClaimMirror() && !f.exists(f.path(claimRecordFileName))
}

// removeMirrorsOfReplacedDisk removes the mirrors of the claim record if MetadataDir has neither that record nor the
// store's address. Nothing reads their contents without the record.
func (f Files) removeMirrorsOfReplacedDisk() {
	if !f.ClaimRecordRemoved() || f.exists(f.path(storeAddressFileName)) {
		return
	}
	for _, dir := range f.LogDirs {
		err := errors.Join(f.FS.Remove(path.Join(dir, claimRecordFileName)), f.FS.SyncDir(dir))
		if err != nil { // a failed log directory must not stop the start
			f.Logger.Debug("a mirror of the claim record was not removed", "dir", dir, "err", err)
		}
	}
}

// ForgetRestoredClaims removes remote-claim.json after a metadata repair, unless a log directory mirrors it. The
// outdated file would make this broker's own later claims look like those of a process on a copy of its disks.
func (f Files) ForgetRestoredClaims() error {
	if f.hasClaimMirror() {
		return nil
	}
	return f.remove(claimRecordFileName)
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
	data, err := disk.ReadFile(f.FS, f.path(claimRecordFileName))
	if errors.Is(err, os.ErrNotExist) {
		return nil, nil // the operator removed the record to take the store over, so ignore its mirrors
	}
	if err != nil {
		return nil, err
	}
	for _, dir := range f.LogDirs {
		if mirror, err := disk.ReadFile(f.FS, path.Join(dir, claimRecordFileName)); err == nil {
			data = mergeClaimRecords(data, mirror)
		}
	}
	return data, nil
}

func (f Files) saveClaims(data []byte) error {
	if err := disk.WriteFileAtomic(f.Ballast, f.path(claimRecordFileName), data); err != nil {
		return err
	}
	for _, dir := range f.LogDirs {
		// A full or failed log directory must not stop the tier.
		if err := disk.WriteFileAtomic(f.FS, path.Join(dir, claimRecordFileName), data); err != nil {
			f.Logger.Debug("the claim record was not mirrored", "dir", dir, "err", err)
		}
	}
	return nil
}

func (f Files) readStoreRecord() (objstore.Location, error) {
	name := f.path(storeAddressFileName)
	var l objstore.Location
	data, err := disk.ReadFile(f.FS, name)
	if errors.Is(err, os.ErrNotExist) {
		return l, nil
	}
	if err != nil {
		return l, &RefusedError{fmt.Errorf("%s: %w", name, err)}
	}
	if err := json.Unmarshal(data, &l); err != nil {
		return l, &RefusedError{
			fmt.Errorf(
				"%s is damaged: %w (the next start writes it again: make sure that remote.store.url names the store that this node last used, and run: rm %s)",
				name,
				err,
				name,
			),
		}
	}
	return l, nil
}
