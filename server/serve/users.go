package serve

import (
	"context"
	"errors"

	"strandline/admin/configfile"
	"strandline/broker/security/initialusers"
)

func (n *Node) createInitialSCRAMUsers(ctx context.Context) error {
	return initialusers.SubmitOnce(ctx, n.meta,
		initialusers.File{Name: n.cfg.Broker.InitialUsersFile(), Read: func(name string) (map[string]string, error) {
			passwords, _, err := configfile.ReadClientProperties(name)
			return passwords, err
		}}, n.cfg.Logger)
}

// createInitialSCRAMUsersAsync runs createInitialSCRAMUsers in the background. Controller-only nodes use it, because
// they become ready before a controller is elected.
func (n *Node) createInitialSCRAMUsersAsync() {
	ctx, cancel := context.WithCancel(context.Background())
	done := make(chan struct{})
	go func() {
		defer close(done)
		if err := n.createInitialSCRAMUsers(ctx); err != nil && !errors.Is(ctx.Err(), context.Canceled) {
			n.cfg.Logger.Error("the initial users were not stored; the next start tries again", "err", err)
		}
	}()
	n.onClose("initial users", func(context.Context) error {
		cancel()
		<-done
		return nil
	})
}
