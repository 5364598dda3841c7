package partition

import "context"

// SealAndSync puts all records into sealed, durable segments. No recovery then takes their damage for a torn write.
func (p *Partition) SealAndSync(ctx context.Context) error {
	if err := p.Roll(); err != nil {
		return err
	}
	return p.flushOnce(ctx)
}
