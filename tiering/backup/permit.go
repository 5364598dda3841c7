package backup

import (
	"context"

	"strandline/internal/hold"
)

// Gate says what this broker may do in its store; *location.Gate implements it.
type Gate interface {
	InUse() bool
	TierIsOff() bool
	MayUpload() *hold.Hold
	ConfirmSweep(context.Context) error
}

// Guard knows whether the metadata is older than the store; *restoreddisks.Guard implements it.
type Guard interface {
	// Problem returns an error while partitions are kept out of service because the metadata may be older than the store.
	Problem() error
}

// StoreInUse reports whether the cluster uses its store. If not, only a flush writes there.
func (w *Writer) StoreInUse() bool {
	return w.cfg.Gate.InUse() || (w.cfg.Broker.Static["remote.store.url"] != "" && !w.cfg.Gate.TierIsOff())
}

// confirmMayWrite returns nil if this broker may change the store. In a cluster, it also brings the image up to date.
func (w *Writer) confirmMayWrite(ctx context.Context) error {
	if err := w.cfg.Guard.Problem(); err != nil || !w.cfg.Image().Clustered() {
		return err
	}
	if err := w.cfg.Gate.MayUpload().Err(); err != nil {
		return err
	}
	return w.cfg.Gate.ConfirmSweep(ctx)
}
