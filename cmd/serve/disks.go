package serve

import (
	"context"
	"time"

	"github.com/prometheus/client_golang/prometheus"
	dto "github.com/prometheus/client_model/go"
	"golang.org/x/sync/singleflight"

	"strandline/metadata/cluster"
	"strandline/metadata/config"
	"strandline/metadata/disk"
)

// gatherMax is how long a scrape waits for collectors that may be waiting for a disk.
const gatherMax = 2 * time.Second

// disks is the watchdog with its metric, which has a registry of its own.
type disks struct {
	*disk.Watchdog
	hung      *prometheus.GaugeVec
	metrics   *prometheus.Registry
	gathering singleflight.Group
}

func newHungGauge() *prometheus.GaugeVec {
	return prometheus.NewGaugeVec(prometheus.GaugeOpts{
		Name: "strandline_disk_hung", Help: "1 while a call to a log or metadata directory has not returned for disk.hang.timeout.ms, else 0.",
	}, []string{"dir"})
}

// watchDisks puts the watchdog under all of the node's file access.
func (n *Node) watchDisks() {
	b, d := n.cfg.Broker, &n.disks
	dirs := []string{b.MetadataLogDir}
	if b.HasRole(config.RoleBroker) {
		dirs = append(dirs, b.LogDirs...)
	}
	d.hung, d.metrics = newHungGauge(), prometheus.NewRegistry()
	d.metrics.MustRegister(d.hung)
	for _, dir := range dirs {
		d.hung.WithLabelValues(dir)
	}
	d.Watchdog = disk.StartWatchdog(n.cfg.FS, disk.WatchdogConfig{Dirs: dirs, Limit: b.DiskHangTimeout, Probing: n.servesCluster, Changed: n.diskChanged})
	n.cfg.FS = d.Watchdog
	n.onClose("disk watchdog", func(context.Context) error {
		d.Close()
		return nil
	})
}

func (n *Node) servesCluster() bool { return n.ready.Load() && n.meta.Image().Clustered() }

// diskChanged logs last, since the log may be on the same disk.
func (n *Node) diskChanged(dir string, hung bool) {
	n.disks.hung.WithLabelValues(dir).Set(float64(oneIf(hung)))
	if l := n.registered.Load(); l != nil {
		l.DisksChanged()
	}
	if !hung {
		n.cfg.Logger.Info("the disk responds again", "dir", dir)
		return
	}
	if n.servesCluster() {
		n.server.Disconnect()
	}
	n.cfg.Logger.Error("the disk hangs: a call has not returned for disk.hang.timeout.ms; other in-sync replicas take over where they can, and the rest waits",
		"dir", dir, "timeout", n.cfg.Broker.DiskHangTimeout, "remedy", "check the volume and the kernel's log; the node comes back by itself with its disk")
}

// gatherUnlessHung leaves the node's other metrics out if they are stuck behind a disk.
// A scrape then still shows the hang.
func (n *Node) gatherUnlessHung() ([]*dto.MetricFamily, error) {
	if n.disks.Condition() == cluster.Fit {
		return n.registry.Gather()
	}
	select {
	case r := <-n.disks.gathering.DoChan("", func() (any, error) { return n.registry.Gather() }):
		families, _ := r.Val.([]*dto.MetricFamily)
		return families, r.Err
	case <-time.After(gatherMax):
		return nil, nil
	}
}
