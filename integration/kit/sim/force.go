package sim

import (
	"context"

	"strandline/internal/cluster"
	"strandline/internal/disk"
	"strandline/metadata/config"
	"strandline/metadata/force"
	"strandline/server/serve"
)

// ForceQuorum runs `strandline cluster force-quorum --execute` on a stopped node.
func (c *Cluster) ForceQuorum(node int32, without []cluster.BrokerID) (*force.Plan, error) {
	broker, _, err := config.ParseBroker(c.configuredSettings(node, false))
	if err != nil {
		return nil, err
	}
	m, host := c.machines[node-1], c.net.Host(c.hostOf(node))
	defer host.Kill()
	cfg := serve.Config{
		Broker:     broker,
		Network:    host,
		Now:        m.now,
		FS:         sizedDisk{m.currentDisk(), m},
		RaftLimits: c.limits,
	}
	return serve.ForceQuorum(context.Background(), cfg, without, true)
}

// LoseMetadataDisk empties a stopped node's metadata.log.dir, and creates the file rejoin there.
func (c *Cluster) LoseMetadataDisk(node int32) error {
	fs := c.machines[node-1].currentDisk()
	if err := fs.RemoveAll(metadataDir); err != nil {
		return err
	}
	if err := disk.EnsureDir(fs, metadataDir); err != nil {
		return err
	}
	return disk.WriteFileAtomic(fs, metadataDir+"/rejoin", nil)
}

// BackUpDisks copies a stopped node's disks. restore puts them back while it is stopped, with the manual's steps.
func (c *Cluster) BackUpDisks(node int32) (restore func() error) {
	m := c.machines[node-1]
	backup := m.currentDisk().CloneSynced()
	return func() error {
		m.replaceDisk(backup)
		return backup.Remove(metadataDir + "/remote-claim.json")
	}
}
