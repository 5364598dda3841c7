package node

import (
	"path"

	"strandline/internal/cluster"
	"strandline/internal/disk"
	"strandline/internal/metaprops"
)

// rejoinName is a file that an operator creates to have the metadata fetched from the
// cluster again. The node removes it once it has caught up.
const rejoinName = "rejoin"

// storeNames are the folders that hold the metadata.
var storeNames = []string{"raft", "state", "snapshots"}

func (d *directory) clustered() bool { return d.Format >= metaprops.ClusterFormat }

// found writes meta.properties with a new cluster id.
func (d *directory) found(node cluster.BrokerID) error {
	return d.name(node, cluster.NewUUID().String(), metaprops.SingleNodeFormat)
}

// name writes meta.properties with a new directory id.
func (d *directory) name(node cluster.BrokerID, clusterID string, format int) error {
	p := metaprops.Properties{Version: metaprops.Version, NodeID: node, ClusterID: clusterID, DirectoryID: cluster.NewDirectoryID(), Format: format}
	if err := d.write(p); err != nil {
		return err
	}
	d.Properties, d.fresh = p, false
	return nil
}

func (d *directory) write(p metaprops.Properties) error {
	if err := disk.WriteFileAtomic(d.fs, path.Join(d.path, metaName), p.Encode()); err != nil {
		return d.refuse(err, "%s cannot be written: %v", metaName, err)
	}
	return nil
}

func (d *directory) markClustered() error {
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

func (d *directory) rejoins() bool {
	_, err := d.fs.Stat(path.Join(d.path, rejoinName))
	return err == nil
}

// discard removes the old metadata of a node that joins again. The rejoin file makes
// the next start finish a removal that was cut short.
func (d *directory) discard() error {
	if d.fresh {
		return nil
	}
	if err := disk.WriteFileAtomic(d.fs, path.Join(d.path, rejoinName), nil); err != nil {
		return d.refuse(err, "%s cannot be written: %v", rejoinName, err)
	}
	return d.remove(storeNames...)
}

func (d *directory) remove(names ...string) error {
	for _, name := range names {
		if err := d.fs.RemoveAll(path.Join(d.path, name)); err != nil {
			return d.refuse(err, "%s cannot be removed: %v", name, err)
		}
	}
	if err := d.fs.SyncDir(d.path); err != nil {
		return d.refuse(err, "it cannot be synced: %v", err)
	}
	return nil
}
