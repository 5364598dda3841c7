package file

import (
	"context"
	"errors"
	"fmt"
	"io"
	"os"
	"path"
	"strconv"
	"strings"

	"strandline/internal/disk"
	"strandline/tiering/objstore"
)

// copyBufferBytes is the unit in which a body is read and written.
const copyBufferBytes = 1 << 20

// Put implements objstore.Store.
func (s *Store) Put(ctx context.Context, key string, body objstore.Body, o objstore.PutOptions) (objstore.Info, error) {
	if err := s.checkCall(ctx, objstore.VerbPut, key); err != nil {
		return objstore.Info{}, err
	}
	if o.IfAbsent {
		if _, err := s.stat(key); err == nil {
			return objstore.Info{}, s.syncAndReturnExistsError(key)
		}
	}
	tmp := path.Join(s.tmp.Load().dir, strconv.FormatInt(s.names.Add(1), 10))
	crc, err := s.writeTempFile(ctx, tmp, key, body, o)
	if err == nil {
		err = s.moveTempFileToKey(tmp, key, o.IfAbsent)
	}
	if err != nil {
		_ = s.fs.Remove(tmp)
		return objstore.Info{}, err
	}
	top, _, _ := strings.Cut(key, "/")
	s.written.Store(top, struct{}{})
	info, err := s.stat(key)
	if err != nil {
		// The object was deleted right after it was written. The Put has still succeeded.
		info = objstore.Info{Key: key, Bytes: body.Size()}
	}
	info.CRC32C, info.HasCRC = crc, true
	return info, nil
}

// writeTempFile copies body to the temporary file tmp, verifies o.CRC32C if set, and syncs the file. It returns the
// body's CRC32C.
func (s *Store) writeTempFile(
	ctx context.Context, tmp, key string, body objstore.Body, o objstore.PutOptions,
) (uint32, error) {
	f, err := s.fs.Create(tmp)
	if errors.Is(err, os.ErrNotExist) {
		if err := s.checkMounted(ctx, objstore.VerbPut, key); err != nil {
			return 0, err
		}
		// Recreate the temporary folder: another process that could not see our lock has removed it as stale.
		if _, serr := s.fs.Stat(path.Join(s.root, tmpFolder)); serr == nil && s.fs.MkdirAll(path.Dir(tmp)) == nil {
			f, err = s.fs.Create(tmp)
		}
	}
	if err != nil {
		return 0, s.wrapError(objstore.VerbPut, key, maskNotExist(err))
	}
	crc, err := s.copy(ctx, f, key, body)
	if err == nil && o.HasCRC && crc != o.CRC32C {
		err = s.newError(objstore.VerbPut, key, objstore.ErrChecksum,
			fmt.Errorf("the body has CRC32C %08x, %08x was promised", crc, o.CRC32C))
	}
	if err == nil {
		if serr := f.SyncData(); serr != nil {
			err = s.wrapError(objstore.VerbPut, key, serr)
		}
	}
	if cerr := f.Close(); err == nil && cerr != nil {
		err = s.wrapError(objstore.VerbPut, key, cerr)
	}
	return crc, err
}

// maskNotExist keeps a missing temporary file from being taken for a missing object.
func maskNotExist(err error) error {
	if errors.Is(err, os.ErrNotExist) {
		return fmt.Errorf("temporary file: %v", err)
	}
	return err
}

func (s *Store) copy(ctx context.Context, f disk.File, key string, body objstore.Body) (uint32, error) {
	var crc uint32
	size := body.Size()
	buf := make([]byte, min(size, copyBufferBytes))
	for pos := int64(0); pos < size; {
		if ctx.Err() != nil {
			return 0, s.newError(objstore.VerbPut, key, objstore.ErrUnavailable, context.Cause(ctx))
		}
		b := buf[:min(int64(len(buf)), size-pos)]
		if n, err := body.ReadAt(b, pos); n < len(b) {
			if err == nil || errors.Is(err, io.EOF) {
				err = io.ErrUnexpectedEOF
			}
			return 0, s.newError(objstore.VerbPut, key, objstore.ErrInvalid, fmt.Errorf("reading the body: %w", err))
		}
		if _, err := f.WriteAt(b, pos); err != nil {
			return 0, s.wrapError(objstore.VerbPut, key, err)
		}
		crc = objstore.UpdateCRC32C(crc, b)
		pos += int64(len(b))
	}
	return crc, nil
}

// folderRaceRetries is how often Put retries when a concurrent Delete removes the folder that Put has just created.
const folderRaceRetries = 100

// moveTempFileToKey links or renames the temporary file to the key's path, and syncs the parent folders.
func (s *Store) moveTempFileToKey(tmp, key string, ifAbsent bool) error {
	name := s.path(key)
	var err error
	for range folderRaceRetries {
		if _, err = s.fs.Stat(s.root); err != nil {
			return s.wrapError(objstore.VerbPut, key, err)
		}
		err = s.fs.MkdirAll(path.Dir(name))
		if errors.Is(err, os.ErrExist) {
			// Another Put made the folder, and a Delete removed it before MkdirAll had checked it. Passing this error on
			// would tell the caller that the object exists.
			err = fmt.Errorf("the object's folder: %v", err)
			continue
		}
		if err != nil && !errors.Is(err, os.ErrNotExist) {
			break
		}
		if ifAbsent {
			err = s.fs.Link(tmp, name)
		} else {
			err = s.fs.Rename(tmp, name)
		}
		if !errors.Is(err, os.ErrNotExist) {
			break
		}
	}
	switch {
	case errors.Is(err, os.ErrExist):
		return s.syncAndReturnExistsError(key)
	case err != nil:
		return s.wrapError(objstore.VerbPut, key, err)
	}
	if err := s.syncToRoot(path.Dir(name)); err != nil {
		return s.wrapError(objstore.VerbPut, key, err)
	}
	if ifAbsent {
		// The object is safe; the next Open removes any leftover file.
		_ = s.fs.Remove(tmp)
	}
	return nil
}

// syncAndReturnExistsError syncs the existing object's folders and then returns ErrExists (F2). The sync is needed
// because the caller may be retrying its own Put, whose sync failed.
func (s *Store) syncAndReturnExistsError(key string) error {
	if info, err := s.fs.Stat(s.path(key)); err == nil && info.Dir {
		return s.newError(objstore.VerbPut, key, objstore.ErrInvalidKey, errors.New("the key is a folder of other keys"))
	}
	if err := s.syncToRoot(path.Dir(s.path(key))); err != nil && !errors.Is(err, os.ErrNotExist) {
		return s.wrapError(objstore.VerbPut, key, err)
	}
	return s.newError(objstore.VerbPut, key, objstore.ErrExists, nil)
}

// syncToRoot syncs dir and all its ancestors up to the store's root. Even existing folders are synced, because a
// concurrent Put may have created them without syncing them yet.
func (s *Store) syncToRoot(dir string) error {
	for {
		if err := s.fs.SyncDir(dir); err != nil {
			return err
		}
		if dir == s.root {
			return nil
		}
		dir = path.Dir(dir)
	}
}

// Delete implements objstore.Store.
func (s *Store) Delete(ctx context.Context, keys ...string) error {
	if err := s.checkCall(ctx, objstore.VerbDelete, keys...); err != nil {
		return err
	}
	var outcome objstore.DeleteError
	var folders []string
	removed := map[string][]string{} // by folder
	for _, key := range keys {
		if err := s.checkCall(ctx, objstore.VerbDelete); err != nil {
			outcome.Record(err, key)
			break
		}
		_, err := s.stat(key)
		if err == nil {
			err = s.fs.Remove(s.path(key))
		}
		if err != nil && !errors.Is(err, os.ErrNotExist) {
			outcome.Record(s.wrapError(objstore.VerbDelete, key, err), key)
			continue
		}
		dir := path.Dir(s.path(key))
		if removed[dir] == nil {
			folders = append(folders, dir)
		}
		removed[dir] = append(removed[dir], key)
	}
	// A key counts as deleted only once its folder is synced.
	for _, dir := range folders {
		err := s.pruneEmptyParents(dir)
		if err != nil {
			err = s.wrapError(objstore.VerbDelete, "", err)
		}
		outcome.Record(err, removed[dir]...)
	}
	return outcome.OrNil()
}

// pruneEmptyParents removes a folder and those above it while they are empty, and
// syncs the first one that stays.
func (s *Store) pruneEmptyParents(dir string) error {
	for ; dir != s.root; dir = path.Dir(dir) {
		if info, err := s.fs.Stat(dir); err == nil && info.Dir {
			if s.fs.Remove(dir) != nil {
				break // the folder is not empty
			}
		}
	}
	for {
		err := s.fs.SyncDir(dir)
		if dir == s.root || !errors.Is(err, os.ErrNotExist) {
			return err
		}
		dir = path.Dir(dir) // another Delete has removed the folder meanwhile
	}
}
