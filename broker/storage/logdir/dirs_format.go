package logdir

import (
	"path"

	"strandline/internal/disk"
	"strandline/internal/metaprops"
)

// Clustered reports whether the directories have the format version that MarkClustered sets.
func (d *Dirs) Clustered() bool {
	d.formatMu.Lock()
	defer d.formatMu.Unlock()
	return d.format >= metaprops.ClusterFormat
}

// MarkClustered durably raises every directory's format version, so that releases without replication refuse to open
// it. Init gives new directories the same version.
func (d *Dirs) MarkClustered() error {
	d.formatMu.Lock()
	defer d.formatMu.Unlock()
	d.format = metaprops.ClusterFormat
	for _, one := range d.Listed {
		if one.format != metaprops.SingleNodeFormat {
			continue
		}
		if err := d.writeMetaProperties(one, d.clusterID); err != nil {
			return err
		}
	}
	return nil
}

// writeMetaProperties writes a directory's meta.properties. The caller holds formatMu.
func (d *Dirs) writeMetaProperties(dir *Dir, clusterID string) error {
	m := metaprops.Properties{NodeID: d.cfg.NodeID, ClusterID: clusterID, DirectoryID: dir.ID, Format: d.format}
	if err := disk.WriteFileAtomic(d.cfg.FS, path.Join(dir.Path, MetaPropertiesName), m.Encode()); err != nil {
		return &Error{Dir: dir.Path, Reason: MetaPropertiesName + " cannot be written", Cause: err}
	}
	dir.format = d.format
	return nil
}
