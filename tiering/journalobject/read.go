package journalobject

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"slices"

	"golang.org/x/sync/errgroup"

	"strandline/tiering/manifest"
	"strandline/tiering/objstore"
)

// concurrentReadsMax bounds the objects whose entries ReadEach has in memory.
const concurrentReadsMax = 16

// ReadPieces reads an object's entries with one GET.
func (o Object) ReadPieces(ctx context.Context, store objstore.Store) ([]Piece, error) {
	size := int64(o.Name.Pieces)*EntryBytes + checksumBytes
	at := o.Bytes - size
	if o.Name.Pieces < 1 || o.Name.Pieces > PiecesMax || at < 0 {
		reason := fmt.Sprintf("%d bytes cannot be an object of %d pieces", o.Bytes, o.Name.Pieces)
		return nil, &manifest.CorruptError{Key: o.Key, Reason: reason}
	}
	data, err := objstore.ReadRange(ctx, store, o.Key, at, size)
	if err != nil {
		return nil, err
	}
	pieces, err := parseEntries(data, at)
	if err != nil {
		return nil, &manifest.CorruptError{Key: o.Key, Position: int(at), Reason: err.Error()}
	}
	return pieces, nil
}

// ReadEach calls visit with the pieces of each object, in order and from one goroutine. For an object that is damaged
// or gone, visit gets the reason instead. Any other error of the store, or one of visit, ends the call.
func ReadEach(
	ctx context.Context, store objstore.Store, objects []Object, visit func(o Object, pieces []Piece, damage error) error,
) error {
	for some := range slices.Chunk(objects, concurrentReadsMax) {
		pieces, damage := make([][]Piece, len(some)), make([]error, len(some))
		reads, ctx := errgroup.WithContext(ctx)
		for i, o := range some {
			reads.Go(func() (err error) {
				pieces[i], err = o.ReadPieces(ctx, store)
				if errors.Is(err, manifest.ErrCorrupt) || errors.Is(err, objstore.ErrNotFound) {
					damage[i], err = err, nil
				}
				return err
			})
		}
		if err := reads.Wait(); err != nil {
			return err
		}
		for i, o := range some {
			if err := visit(o, pieces[i], damage[i]); err != nil {
				return err
			}
		}
	}
	return nil
}

// Stream reads some pieces of an object with one GET. They must be in the order of their positions. take must read all
// bytes of its piece, which are not checked yet.
func (o Object) Stream(
	ctx context.Context, store objstore.Store, pieces []Piece, take func(i int, batches io.Reader) error,
) error {
	at, last := pieces[0].Position, pieces[len(pieces)-1]
	body, err := store.Get(ctx, o.Key, at, last.Position+int64(last.Bytes)-at)
	if err != nil {
		return err
	}
	defer func() { _ = body.Close() }()
	for i, p := range pieces {
		if _, err := io.CopyN(io.Discard, body, p.Position-at); err != nil {
			return fmt.Errorf("reading %q: %w", o.Key, err)
		}
		batches := &io.LimitedReader{R: body, N: int64(p.Bytes)}
		if err := take(i, batches); err != nil || batches.N > 0 {
			return cmp.Or(err, fmt.Errorf("reading %q: %w", o.Key, io.ErrUnexpectedEOF))
		}
		at = p.Position + int64(p.Bytes)
	}
	return nil
}

// Verify reads a whole object, and checks each piece.
func (o Object) Verify(ctx context.Context, store objstore.Store) error {
	pieces, err := o.ReadPieces(ctx, store)
	if err != nil {
		return err
	}
	var data []byte
	return o.Stream(ctx, store, pieces, func(i int, batches io.Reader) error {
		size := int(pieces[i].Bytes)
		data = slices.Grow(data[:0], size)[:size]
		if _, err := io.ReadFull(batches, data); err != nil {
			return fmt.Errorf("reading %q: %w", o.Key, err)
		}
		return pieces[i].Check(o.Key, data)
	})
}
