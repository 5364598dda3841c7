package backup

import "context"

// Gate says what this broker may do in its store; *location.Gate is one.
type Gate interface {
	InUse() bool
	TierIsOff() bool
	MayUpload() error
	ConfirmSweep(context.Context) error
}

// Guard knows whether the metadata is older than the store; *recovery.Guard is one.
type Guard interface {
	// Problem returns why partitions are withheld, or nil.
	Problem() error
	// Ahead is Problem if only a recovery ends it, and otherwise nil.
	Ahead() error
}

// Wanted reports whether the cluster uses its store. If not, only a flush writes there.
func (k *Keeper) Wanted() bool {
	return k.cfg.Gate.InUse() || k.cfg.Broker.Static["remote.store.url"] != "" && !k.cfg.Gate.TierIsOff()
}

// confirm returns nil once the image is up to date and this broker may change the store.
func (k *Keeper) confirm(ctx context.Context) error {
	if err := k.cfg.Guard.Problem(); err != nil || !k.cfg.Image().Clustered() {
		return err
	}
	if err := k.cfg.Gate.MayUpload(); err != nil {
		return err
	}
	return k.cfg.Gate.ConfirmSweep(ctx)
}
