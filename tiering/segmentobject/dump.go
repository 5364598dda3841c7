package segmentobject

import (
	"context"
	"errors"
	"io"

	"strandline/broker/storage/recordbatch"
	"strandline/broker/storage/segment"
	"strandline/internal/disk"
	"strandline/tiering/objstore"
)

// Dump is like segment.Dump, for a segment object in a local file. It emits the batches up to the first damaged chunk,
// and then runs Verify.
func Dump(ctx context.Context, fs disk.FS, name string, includeRecords bool, emit func(segment.DumpItem) error) error {
	f, err := fs.OpenReadOnly(name)
	if err != nil {
		return err
	}
	size, err := f.Size()
	if err == nil {
		err = dump(ctx, localObject{file: f}, name, size, includeRecords, emit)
	}
	return errors.Join(err, f.Close())
}

func dump(
	ctx context.Context,
	s objstore.Store,
	name string,
	size int64,
	includeRecords bool,
	emit func(segment.DumpItem) error,
) error {
	x, err := OpenIndex(ctx, s, name, size)
	if err != nil {
		return err
	}
	var position int64
	var decoder recordbatch.Decoder
	for b, err := range x.Batches(ctx, s) {
		if err == nil {
			err = emit(segment.DumpItem{Position: position, Batch: b})
		}
		if err != nil {
			return err
		}
		if includeRecords {
			for r, err := range decoder.Records(b) {
				if err != nil {
					return &CorruptError{Key: name, Position: position, Cause: err}
				}
				if err := emit(segment.DumpItem{Position: position, Batch: b, Record: &r}); err != nil {
					return err
				}
			}
		}
		position += int64(len(b))
	}
	_, err = Verify(ctx, s, name, size)
	return err
}

// localObject presents a local file as an objstore.Store. It implements only Get, which suffices if the object's size
// is known.
type localObject struct {
	objstore.Store
	file io.ReaderAt
}

func (o localObject) Get(_ context.Context, _ string, off, n int64) (io.ReadCloser, error) {
	return io.NopCloser(io.NewSectionReader(o.file, off, n)), nil
}
