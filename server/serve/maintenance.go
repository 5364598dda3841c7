package serve

import (
	"context"
	"errors"
	"io/fs"
	"log/slog"
	"strings"
	"time"

	"strandline/internal/chans"
	"strandline/internal/disk"
	"strandline/internal/keystore"
	"strandline/metadata/config"
	"strandline/server/admin"
)

const maintenancePollInterval = 500 * time.Millisecond

// inMaintenance reports whether maintenance.file may exist. A path that cannot be read counts, because a start could
// then disturb a repair.
func inMaintenance(b config.Broker) bool {
	if b.MaintenanceFile == "" {
		return false
	}
	_, err := disk.OS().Stat(b.MaintenanceFile)
	return !errors.Is(err, fs.ErrNotExist)
}

// awaitEndOfMaintenance returns once maintenance.file is gone, or with the error of ctx. It touches no directory of the
// node. It answers /livez, or Kubernetes would restart the container, and end the commands that run in it.
func awaitEndOfMaintenance(ctx context.Context, b config.Broker, configFiles []string, p Process) error {
	logger := newLogger(b, new(slog.LevelVar), p.Stderr)
	keys, err := keystore.OpenSet(b.TLS, logger, nil)
	if err != nil {
		return &ExitError{Code: ExitConfig, Err: err}
	}
	reason := "in maintenance: the node starts once " + b.MaintenanceFile + " is gone"
	probes := admin.New(admin.Config{
		Network: p.Network,
		Ready:   func() admin.Readiness { return admin.Readiness{Tier: "starting", Reasons: []string{reason}} },
		Logger:  logger,
		Keys:    keys.ForListener(config.AdminListener),
		Access:  admin.AccessOf(&b),
	})
	defer func() {
		stop, cancel := context.WithTimeout(context.Background(), shutdownTimeout)
		defer cancel()
		_ = probes.Close(stop) // nothing is stored
		_ = keys.Close(stop)
	}()
	for _, address := range b.AdminListeners {
		if _, err := listenAdminOn(probes, address); err != nil {
			return err
		}
	}
	probes.Serve()
	if !p.Shared {
		notifySystemd(logger)
	}
	logger.Warn(reason, "config", strings.Join(configFiles, " "))
	for inMaintenance(b) {
		if !chans.Sleep(ctx, maintenancePollInterval) {
			return ctx.Err()
		}
	}
	return nil
}
