package node

import (
	"errors"
	"fmt"
	"io"
	"os"
	"path"
	"path/filepath"
	"strings"

	"strandline/internal/cluster"
	"strandline/internal/disk"
	"strandline/internal/metaprops"
)

const (
	metaPropertiesFileName = "meta.properties"
	lockFileName           = ".lock"
)

var (
	// ErrForeignDirectory: the directory belongs to another node, cluster or program.
	ErrForeignDirectory = errors.New("directory belongs to something else")
	// ErrNewerFormat: a newer version has written the directory.
	ErrNewerFormat = errors.New("directory was written by a newer version")
	// ErrWiped: the metadata is gone while log directories have data.
	ErrWiped = errors.New("metadata is missing")
	// ErrDamaged: a file of the state, the Raft log or a snapshot cannot be read.
	ErrDamaged = errors.New("metadata is damaged")
	// ErrDiverged: the metadata has another history than the cluster's.
	ErrDiverged = errors.New("metadata has diverged")
)

// DirError says why metadata.log.dir cannot be used. The process then exits with status 3.
type DirError struct {
	Dir    string
	Reason string // a sentence for the operator
	Remedy string // what the operator can do; may be empty
	Cause  error  // disk.ErrLocked, ErrForeignDirectory, ErrNewerFormat, ErrWiped, ErrDamaged, ErrDiverged, or another
}

func (e *DirError) Error() string {
	dir, err := filepath.Abs(e.Dir)
	if err != nil {
		dir = e.Dir
	}
	s := fmt.Sprintf("metadata directory %s: %s", dir, e.Reason)
	if e.Remedy != "" {
		s += " (" + e.Remedy + ")"
	}
	return s
}

func (e *DirError) Unwrap() error { return e.Cause }

// metadataDir is a locked metadata.log.dir.
type metadataDir struct {
	fs    disk.FS
	path  string
	lock  io.Closer
	fresh bool // the directory has no meta.properties yet
	metaprops.Properties
}

// openDirectory validates and locks the metadata directory, creating it if it is missing. In an existing directory it
// modifies only the lock file (D1).
func openDirectory(fs disk.FS, dir string, node cluster.BrokerID) (*metadataDir, error) {
	d := &metadataDir{fs: fs, path: path.Clean(dir)}
	// Check before locking, so that a foreign directory gets no lock file. Check again under the lock.
	if err := d.check(node); err != nil {
		return nil, err
	}
	if err := disk.EnsureDir(fs, d.path); err != nil {
		return nil, &DirError{Dir: d.path, Reason: fmt.Sprintf("it cannot be made: %v", err), Cause: err}
	}
	lock, err := fs.Lock(path.Join(d.path, lockFileName))
	var locked *disk.LockedError
	switch {
	case errors.As(err, &locked) && locked.PID != 0:
		return nil, &DirError{
			Dir: d.path, Reason: fmt.Sprintf("it is locked by process %d", locked.PID),
			Remedy: "stop that process, or give this node directories of its own", Cause: err,
		}
	case err != nil:
		return nil, &DirError{Dir: d.path, Reason: fmt.Sprintf("it cannot be locked: %v", err), Cause: err}
	}
	d.lock = lock
	if err := d.check(node); err != nil {
		return nil, errors.Join(err, lock.Close())
	}
	return d, nil
}

// check reads meta.properties and refuses a directory of another node.
func (d *metadataDir) check(node cluster.BrokerID) error {
	if name, found := d.findKafkaFile(); found {
		return d.dirErrorf(ErrForeignDirectory, "it holds %s: it is the metadata directory of Apache Kafka", name)
	}
	data, err := disk.ReadFile(d.fs, path.Join(d.path, metaPropertiesFileName))
	if errors.Is(err, os.ErrNotExist) {
		return d.checkHasNoMetadata()
	}
	if err != nil {
		return &DirError{Dir: d.path, Reason: fmt.Sprintf("%s cannot be read: %v", metaPropertiesFileName, err), Cause: err}
	}
	p, err := metaprops.Parse(data)
	switch {
	case err != nil:
		return d.dirErrorf(err, "%s cannot be understood: %v", metaPropertiesFileName, err)
	case p.Format > metaprops.NewestFormat || (p.Format > 0 && p.Version != metaprops.Version):
		return d.dirErrorf(ErrNewerFormat, "its format %d is newer than %d, the newest that this version knows",
			p.Format, metaprops.NewestFormat)
	case p.Format == 0 && p.NodeID == cluster.NoBroker && p.ClusterID == "":
		e := d.dirErrorf(ErrForeignDirectory, "its %s is empty or damaged: it names no node and no cluster",
			metaPropertiesFileName)
		e.Remedy = "restore " + metaPropertiesFileName + " from a backup, or start with empty directories"
		return e
	case p.Format == 0:
		return d.dirErrorf(ErrForeignDirectory, "its %s is not of this program: it may be a data directory of Apache Kafka",
			metaPropertiesFileName)
	case p.NodeID != node:
		e := d.dirErrorf(ErrForeignDirectory, "it belongs to node.id %d, this node is %d", p.NodeID, node)
		e.Remedy = fmt.Sprintf(
			"set metadata.log.dir to a directory of this node's own, or set node.id=%d if this is that node", p.NodeID)
		return e
	case p.ClusterID == "" || p.DirectoryID.IsZero():
		return d.dirErrorf(ErrForeignDirectory, "%s lacks cluster.id or directory.id", metaPropertiesFileName)
	}
	d.Properties, d.fresh = p, false
	return nil
}

// findKafkaFile returns the name of a file that marks the directory as Apache Kafka's.
func (d *metadataDir) findKafkaFile() (string, bool) {
	for _, name := range []string{"__cluster_metadata-0", "bootstrap.checkpoint"} {
		if _, err := d.fs.Stat(path.Join(d.path, name)); err == nil {
			return name, true
		}
	}
	return "", false
}

// checkHasNoMetadata refuses a directory that has metadata but no meta.properties.
func (d *metadataDir) checkHasNoMetadata() error {
	for _, name := range storeDirNames {
		if _, err := d.fs.Stat(path.Join(d.path, name)); err == nil {
			e := d.dirErrorf(ErrWiped, "it holds %s/ but %s is missing", name, metaPropertiesFileName)
			e.Remedy = "restore " + metaPropertiesFileName + " from a backup, or start with empty directories"
			return e
		}
	}
	d.fresh = true
	return nil
}

func (d *metadataDir) dirErrorf(cause error, format string, args ...any) *DirError {
	return &DirError{Dir: d.path, Reason: fmt.Sprintf(format, args...), Cause: cause}
}

func (d *metadataDir) missingMetadataError(logDirs []string) *DirError {
	e := d.dirErrorf(ErrWiped, "it has no metadata, but log directories have data (%s)", strings.Join(logDirs, ", "))
	e.Remedy = "mount its disk or restore it from a backup; to begin anew and give the data up, empty the log directories too"
	return e
}

// withRelativePathRemedy adds a hint to an error about metadata that does not match the logs: a
// relative metadata.log.dir depends on the working directory.
func (d *metadataDir) withRelativePathRemedy(e *DirError) *DirError {
	if path.IsAbs(d.path) {
		return e
	}
	remedy := fmt.Sprintf(
		"metadata.log.dir is the relative path %s: if this node last ran in another working directory, "+
			"start it from there, or set metadata.log.dir to the absolute path of the metadata there",
		d.path,
	)
	if e.Remedy != "" {
		remedy += "; otherwise " + e.Remedy
	}
	e.Remedy = remedy
	return e
}
