package node

import (
	"path"

	"strandline/internal/cluster"
	"strandline/internal/disk"
	"strandline/internal/metaprops"
)

// rejoinFileName is a file that an operator creates to have the metadata fetched from the
// cluster again. The node removes it once it has caught up.
const rejoinFileName = "rejoin"

// storeDirNames are the folders that hold the metadata.
var storeDirNames = []string{"raft", "state", "snapshots"}

func (d *metadataDir) clustered() bool { return d.Format >= metaprops.ClusterFormat }

// initNewCluster writes meta.properties with a new cluster id.
func (d *metadataDir) initNewCluster(node cluster.BrokerID) error {
	return d.assignIdentity(node, cluster.NewUUID().String(), metaprops.SingleNodeFormat)
}

// assignIdentity writes meta.properties with a new directory id.
func (d *metadataDir) assignIdentity(node cluster.BrokerID, clusterID string, format int) error {
	p := metaprops.Properties{
		Version:     metaprops.Version,
		NodeID:      node,
		ClusterID:   clusterID,
		DirectoryID: cluster.NewDirectoryID(),
		Format:      format,
	}
	if err := d.write(p); err != nil {
		return err
	}
	d.Properties, d.fresh = p, false
	return nil
}

func (d *metadataDir) write(p metaprops.Properties) error {
	if err := disk.WriteFileAtomic(d.fs, path.Join(d.path, metaPropertiesFileName), p.Encode()); err != nil {
		return d.dirErrorf(err, "%s cannot be written: %v", metaPropertiesFileName, err)
	}
	return nil
}

func (d *metadataDir) markClustered() error {
	if d.clustered() {
		return nil
	}
	p := d.Properties
	p.Format = metaprops.ClusterFormat
	if err := d.write(p); err != nil {
		return err
	}
	d.Format = metaprops.ClusterFormat
	return nil
}

func (d *metadataDir) rejoinRequested() bool {
	_, err := d.fs.Stat(path.Join(d.path, rejoinFileName))
	return err == nil
}

// discardMetadata removes a node's old metadata before it rejoins. It first writes the rejoin marker file, so that the
// next start finishes the removal after a crash.
func (d *metadataDir) discardMetadata() error {
	if d.fresh {
		return nil
	}
	if err := disk.WriteFileAtomic(d.fs, path.Join(d.path, rejoinFileName), nil); err != nil {
		return d.dirErrorf(err, "%s cannot be written: %v", rejoinFileName, err)
	}
	return d.remove(storeDirNames...)
}

func (d *metadataDir) remove(names ...string) error {
	for _, name := range names {
		if err := d.fs.RemoveAll(path.Join(d.path, name)); err != nil {
			return d.dirErrorf(err, "%s cannot be removed: %v", name, err)
		}
	}
	if err := d.fs.SyncDir(d.path); err != nil {
		return d.dirErrorf(err, "it cannot be synced: %v", err)
	}
	return nil
}
