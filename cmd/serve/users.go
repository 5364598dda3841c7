package serve

import (
	"context"
	"errors"
	"fmt"
	"slices"

	"strandline/cmd/configfile"
	"strandline/metadata/access"
	"strandline/metadata/config"
	"strandline/metadata/request"
)

// seedUsers offers the initial users to the controller, which takes them once per cluster.
// From then on the file is not read, so the operator may delete it.
func (n *Node) seedUsers(ctx context.Context) error {
	file := n.cfg.Broker.InitialUsersFile()
	if file == "" || n.meta.Image().Access().Seeded {
		return nil
	}
	if err := n.meta.CatchUp(ctx); err != nil || n.meta.Image().Access().Seeded {
		return err
	}
	var rows []access.Row
	passwords, _, err := configfile.ReadClient(file)
	if err == nil {
		rows, err = access.PasswordRows(passwords)
	}
	if err != nil {
		return fmt.Errorf("%s=%s: %w", config.InitialUsersKey, file, err)
	}
	if why := n.meta.Image().AccessObstacle(); why != "" {
		n.cfg.Logger.Warn("the initial users wait for a later start", "file", file, "reason", why)
		return nil
	}
	result, err := n.meta.Submit(ctx, request.ChangeAccess{Rows: rows, Seed: true})
	if err != nil {
		return fmt.Errorf("storing the initial users: %w", err)
	}
	if done, _ := result.(request.AccessChanged); slices.Contains(done.Changed, true) {
		n.cfg.Logger.Info("stored the initial users; their file can be deleted", "file", file, "users", len(passwords))
	} else {
		n.cfg.Logger.Info("the cluster has users already, so the file of initial users is ignored", "file", file)
	}
	return nil
}

// seedUsersLater is seedUsers for a node without the broker role, which is ready before
// there is a controller.
func (n *Node) seedUsersLater() {
	ctx, cancel := context.WithCancel(context.Background())
	done := make(chan struct{})
	go func() {
		defer close(done)
		if err := n.seedUsers(ctx); err != nil && !errors.Is(ctx.Err(), context.Canceled) {
			n.cfg.Logger.Error("the initial users were not stored; the next start tries again", "err", err)
		}
	}()
	n.onClose("initial users", func(context.Context) error {
		cancel()
		<-done
		return nil
	})
}
