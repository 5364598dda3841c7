package file

import (
	"context"
	"errors"
	"io"
	"iter"
	"os"
	"path"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"syscall"

	"strandline/internal/disk"
	"strandline/tiering/objstore"
)

// Config configures an object store in a local folder.
type Config struct {
	FS disk.FS
	// Dir is the root, an absolute path; it is made if missing.
	Dir string
	// ReadOnly rejects writes, and keeps the store from creating or removing anything. A reader may run as another user,
	// and the writer could not use folders created by that user.
	ReadOnly bool
	// Lazy leaves the file system alone until the first write. Until then, a missing root is an empty store. Close
	// removes a root that this store has made, if it is empty again.
	Lazy bool
}

// Store is an objstore.Store in a folder.
type Store struct {
	fs       disk.FS
	root     string
	readOnly bool
	lazy     bool

	starting sync.Mutex
	madeRoot bool                    // a lazy store found no root; guarded by starting
	madeTmp  bool                    // the store found no tmpFolder; guarded by starting
	tmp      atomic.Pointer[tempDir] // nil until ensureReady succeeds; written with starting locked

	written sync.Map // has each name in the root at or below which a Put has succeeded

	names  atomic.Int64
	closed atomic.Bool
	once   sync.Once
	err    error // the result of Close
}

// Open opens the store, creates its root if needed, and removes temporary files left by dead processes. If the folder
// is unusable, every call fails until it becomes usable.
func Open(cfg Config) *Store {
	s := &Store{fs: cfg.FS, root: path.Clean(cfg.Dir), readOnly: cfg.ReadOnly, lazy: cfg.Lazy}
	_ = s.ensureReady(objstore.VerbList)
	return s
}

// ensureReady creates the root and temporary folders and cleans up after crashes, unless an earlier call has done so.
func (s *Store) ensureReady(op objstore.Verb) error {
	writes := op == objstore.VerbPut || op == objstore.VerbDelete
	if s.readOnly && writes {
		return s.newError(op, "", objstore.ErrAccess, errors.New("the store was opened for reading"))
	}
	if s.readOnly || (s.lazy && !writes) || s.tmp.Load() != nil {
		return nil
	}
	s.starting.Lock()
	defer s.starting.Unlock()
	if s.tmp.Load() != nil {
		return nil
	}
	if s.closed.Load() {
		return s.newError(op, "", objstore.ErrClosed, nil)
	}
	if s.lazy {
		_, err := s.fs.Stat(s.root)
		s.madeRoot = s.madeRoot || errors.Is(err, os.ErrNotExist)
	}
	if err := disk.EnsureDir(s.fs, s.root); err != nil {
		return s.rootError(op, err)
	}
	_, err := s.fs.Stat(s.path(tmpFolder))
	s.madeTmp = s.madeTmp || errors.Is(err, os.ErrNotExist)
	crashed, err := removeStaleTempDirs(s.fs, s.root)
	if err == nil && crashed {
		err = s.removeAllEmptyFolders()
	}
	if err != nil {
		return s.rootError(op, err)
	}
	tmp, err := newTempDir(s.fs, s.root)
	if err != nil {
		return s.rootError(op, err)
	}
	s.tmp.Store(tmp)
	return nil
}

// untouched reports whether the store is lazy and has not made its root yet.
func (s *Store) untouched() bool { return s.lazy && s.tmp.Load() == nil }

func (s *Store) hasWritten() bool {
	for range s.written.Range {
		return true
	}
	return false
}

// checkMounted fails if the store's temporary folder and all that it has written to are gone (F5). Other entries prove
// nothing. A bare mount point can hold files, a tmpFolder that a crashed process has left, and the empty folders of a
// Put that the unmount has interrupted.
func (s *Store) checkMounted(ctx context.Context, op objstore.Verb, key string) error {
	if !s.hasWritten() {
		return nil
	}
	if _, err := s.fs.Stat(s.tmp.Load().dir); !errors.Is(err, os.ErrNotExist) {
		return nil
	}
	names, err := s.fs.List(s.root)
	if err != nil {
		return s.wrapError(op, key, err)
	}
	for _, name := range names {
		if _, own := s.written.Load(name); !own {
			continue
		}
		if found, err := s.holdsObject(ctx, name); found || err != nil {
			return err
		}
	}
	return &objstore.Error{
		Op:     op,
		Key:    key,
		Bucket: s.root,
		Class:  objstore.ErrNoBucket,
		Cause:  errors.New("an empty directory has replaced that of the store"),
		Remedy: "mount its disk; if the objects are lost for good, restart the broker",
	}
}

// holdsObject reports whether a name in the root is an object, or a folder with one at any depth.
func (s *Store) holdsObject(ctx context.Context, name string) (found bool, err error) {
	s.walk(ctx, "", name, "", func(info objstore.Info, failed error) bool {
		top, _, _ := strings.Cut(info.Key, "/")
		found, err = top == name, failed
		return !found && err == nil
	})
	return found, err
}

const notAFolderRemedy = "remote.store.url must name a directory, or one that can be made"

func (s *Store) rootIsFolder() bool {
	info, err := s.fs.Stat(s.root)
	return err == nil && info.Dir
}

// rootError wraps an error that makes the store's root folder unusable.
func (s *Store) rootError(op objstore.Verb, cause error) error {
	err := s.wrapError(op, "", cause)
	var e *objstore.Error
	if errors.As(err, &e) && (e.Class == objstore.ErrInvalidKey || e.Class == objstore.ErrNotFound) {
		e.Class = objstore.ErrNoBucket
		e.Remedy = notAFolderRemedy
	}
	return err
}

// wrapError wraps an error of the file system. It never gives ErrExists, because what exists may be a folder or a link.
func (s *Store) wrapError(op objstore.Verb, key string, cause error) error {
	e := &objstore.Error{Op: op, Key: key, Bucket: s.root, Cause: cause, Class: objstore.ErrUnavailable}
	switch {
	case errors.Is(cause, objstore.ErrInvalidKey):
		e.Class = objstore.ErrInvalidKey
	case errors.Is(cause, os.ErrNotExist):
		e.Class = objstore.ErrNotFound
		if !s.rootIsFolder() && !s.untouched() {
			e.Class = objstore.ErrNoBucket
			e.Remedy = "the directory of the store is gone; is its disk mounted?"
		}
	case errors.Is(cause, os.ErrPermission), errors.Is(cause, syscall.EROFS):
		e.Class = objstore.ErrAccess
		e.Remedy = "the server's user must own the directory of the store, on a file system that is writable and has hard links"
	case errors.Is(cause, syscall.ENOSPC), errors.Is(cause, syscall.EDQUOT):
		e.Class = objstore.ErrFull
		e.Remedy = "free space on the disk that holds the store" + objstore.ShorterWindowRemedy
	case errors.Is(cause, syscall.ENOTDIR) && !s.rootIsFolder():
		e.Class = objstore.ErrNoBucket
		e.Remedy = notAFolderRemedy
	case errors.Is(cause, syscall.ENOTDIR), errors.Is(cause, syscall.EISDIR), errors.Is(cause, syscall.ENAMETOOLONG):
		e.Class = objstore.ErrInvalidKey
		e.Remedy = "check that the store's path is a directory; a key cannot be a folder of another one"
	case errors.Is(cause, syscall.EXDEV), errors.Is(cause, syscall.ENOTSUP):
		e.Class = objstore.ErrInvalid
		e.Remedy = "the store needs one file system with hard links for all of its directory"
	}
	return e
}

func (s *Store) newError(op objstore.Verb, key string, class, cause error) error {
	return &objstore.Error{Op: op, Key: key, Bucket: s.root, Class: class, Cause: cause}
}

// checkCall runs the checks common to all calls.
func (s *Store) checkCall(ctx context.Context, op objstore.Verb, keys ...string) error {
	if s.closed.Load() {
		return s.newError(op, "", objstore.ErrClosed, nil)
	}
	if err := ctx.Err(); err != nil {
		return s.newError(op, "", objstore.ErrUnavailable, context.Cause(ctx))
	}
	if err := s.ensureReady(op); err != nil {
		return err
	}
	for _, key := range keys {
		if err := objstore.ValidateKey(key); err != nil {
			return s.wrapError(op, key, err)
		}
	}
	return nil
}

func (s *Store) path(key string) string { return path.Join(s.root, key) }

// stat describes the object under a key. A folder does not count as an object.
func (s *Store) stat(key string) (objstore.Info, error) {
	info, err := s.fs.Stat(s.path(key))
	if errors.Is(err, syscall.ENOTDIR) {
		err = os.ErrNotExist
	}
	if err == nil && info.Dir {
		err = os.ErrNotExist
	}
	return objstore.Info{Key: key, Bytes: info.Bytes, Modified: info.Modified}, err
}

// Head implements objstore.Store.
func (s *Store) Head(ctx context.Context, key string) (objstore.Info, error) {
	if err := s.checkCall(ctx, objstore.VerbHead, key); err != nil {
		return objstore.Info{}, err
	}
	info, err := s.stat(key)
	if err != nil {
		return objstore.Info{}, s.wrapError(objstore.VerbHead, key, err)
	}
	return info, nil
}

// Get implements objstore.Store.
func (s *Store) Get(ctx context.Context, key string, off, n int64) (io.ReadCloser, error) {
	if err := s.checkCall(ctx, objstore.VerbGet, key); err != nil {
		return nil, err
	}
	if _, err := s.stat(key); err != nil {
		return nil, s.wrapError(objstore.VerbGet, key, err)
	}
	f, err := s.fs.OpenReadOnly(s.path(key))
	if err != nil {
		return nil, s.wrapError(objstore.VerbGet, key, err)
	}
	size, err := f.Size()
	if err != nil {
		_ = f.Close()
		return nil, s.wrapError(objstore.VerbGet, key, err)
	}
	if n, err = objstore.ClampRange(off, n, size); err != nil {
		_ = f.Close()
		return nil, s.newError(objstore.VerbGet, key, objstore.ErrRange, err)
	}
	return &reader{s: s, ctx: ctx, key: key, f: f, off: off, n: n}, nil
}

// reader is the body of a Get.
type reader struct {
	s      *Store
	ctx    context.Context
	key    string
	f      disk.File
	off, n int64
}

func (r *reader) Read(p []byte) (int, error) {
	if r.n == 0 {
		return 0, io.EOF
	}
	if r.ctx.Err() != nil {
		return 0, r.s.newError(objstore.VerbGet, r.key, objstore.ErrUnavailable, context.Cause(r.ctx))
	}
	if int64(len(p)) > r.n {
		p = p[:r.n]
	}
	n, err := r.f.ReadAt(p, r.off)
	r.off += int64(n)
	r.n -= int64(n)
	if err != nil && (r.n > 0 || !errors.Is(err, io.EOF)) {
		if errors.Is(err, io.EOF) {
			err = io.ErrUnexpectedEOF
		}
		return n, r.s.newError(objstore.VerbGet, r.key, objstore.ErrUnavailable, err)
	}
	return n, nil
}

func (r *reader) Close() error { return r.f.Close() }

// List implements objstore.Store.
func (s *Store) List(ctx context.Context, prefix, after string) iter.Seq2[objstore.Info, error] {
	return func(yield func(objstore.Info, error) bool) {
		if err := s.checkCall(ctx, objstore.VerbList); err != nil {
			yield(objstore.Info{}, err)
			return
		}
		untouched := s.untouched()
		_, err := s.fs.List(s.root)
		if untouched && errors.Is(err, os.ErrNotExist) {
			return
		}
		if err != nil {
			yield(objstore.Info{}, s.wrapError(objstore.VerbList, prefix, err))
			return
		}
		if err := s.checkMounted(ctx, objstore.VerbList, prefix); err != nil {
			yield(objstore.Info{}, err)
			return
		}
		s.walk(ctx, "", prefix, after, yield)
	}
}

// entry is a child of a folder in a walk.
type entry struct {
	key  string // a folder's key ends in a slash, so that it sorts like the keys below it
	info disk.Info
}

// walk yields the objects under folder, which ends in a slash, in key order. It returns false if the listing must stop.
func (s *Store) walk(ctx context.Context, folder, prefix, after string, yield func(objstore.Info, error) bool) bool {
	if err := s.checkCall(ctx, objstore.VerbList); err != nil {
		yield(objstore.Info{}, err)
		return false
	}
	for e, err := range s.entries(folder, prefix, after) {
		if err != nil {
			yield(objstore.Info{}, s.wrapError(objstore.VerbList, folder, err))
			return false
		}
		if e.info.Dir {
			if !s.walk(ctx, e.key, prefix, after, yield) {
				return false
			}
		} else if !yield(objstore.Info{Key: e.key, Bytes: e.info.Bytes, Modified: e.info.Modified}, nil) {
			return false
		}
	}
	return true
}

// entries yields, sorted by key, the files in folder that match the listing and the subfolders that may contain
// matches. It examines a file only when its turn comes, because a large folder is listed anew for each page.
func (s *Store) entries(folder, prefix, after string) iter.Seq2[entry, error] {
	return func(yield func(entry, error) bool) {
		names, err := s.namesThatMayMatch(folder, prefix)
		if errors.Is(err, os.ErrNotExist) || errors.Is(err, syscall.ENOTDIR) {
			return
		}
		if err != nil {
			yield(entry{}, err)
			return
		}
		if last, inside := strings.CutPrefix(after, folder); inside {
			passed := func(name string) bool { return name < last && !strings.HasPrefix(last, name) }
			names = slices.DeleteFunc(names, passed)
		}
		slices.Sort(names)
		for len(names) > 0 {
			// A folder's slash can move it only among the names that begin with its own.
			n := 1
			for n < len(names) && strings.HasPrefix(names[n], names[0]) {
				n++
			}
			some, err := s.examine(folder, names[:n], prefix, after)
			if err != nil {
				yield(entry{}, err)
				return
			}
			for _, e := range some {
				if !yield(e, nil) {
					return
				}
			}
			names = names[n:]
		}
	}
}

// examine returns the entries for some names of a folder, sorted by key.
func (s *Store) examine(folder string, names []string, prefix, after string) ([]entry, error) {
	entries := make([]entry, 0, len(names))
	for _, name := range names {
		key := folder + name
		if key == lostFound || strings.HasPrefix(name, objstore.ReservedPrefix) ||
			(!strings.HasPrefix(key, prefix) && !strings.HasPrefix(prefix, key+"/")) {
			continue
		}
		info, err := s.fs.Stat(path.Join(s.root, key))
		if errors.Is(err, os.ErrNotExist) {
			continue
		}
		if err != nil {
			return nil, err
		}
		switch {
		case info.Dir:
			if key += "/"; key <= after && !strings.HasPrefix(after, key) {
				continue
			}
		case key <= after || !strings.HasPrefix(key, prefix):
			continue
		}
		entries = append(entries, entry{key, info})
	}
	slices.SortFunc(entries, func(a, b entry) int { return strings.Compare(a.key, b.key) })
	return entries, nil
}

// namesThatMayMatch returns the names in folder that may match prefix. Ancestors of the prefix's folder are not listed,
// because they may have an entry for every topic.
func (s *Store) namesThatMayMatch(folder, prefix string) ([]string, error) {
	if rest, ok := strings.CutPrefix(prefix, folder); ok {
		if name, _, whole := strings.Cut(rest, "/"); whole && objstore.ValidateKey(folder+name) == nil {
			return []string{name}, nil
		}
	}
	return s.fs.List(path.Join(s.root, folder))
}

// Location implements objstore.Store.
func (s *Store) Location() objstore.Location {
	return objstore.Location{Scheme: objstore.SchemeFile, Bucket: s.root}
}

// Close implements objstore.Store. Puts under way fail.
func (s *Store) Close() error {
	s.once.Do(func() {
		s.starting.Lock()
		defer s.starting.Unlock()
		s.closed.Store(true)
		if tmp := s.tmp.Load(); tmp != nil {
			s.err = tmp.close()
			s.removeUnusedFolders()
		}
	})
	return s.err
}

// removeUnusedFolders removes the root that a lazy store has made, and the tmpFolder of a store that has written
// nothing, perhaps because its disk is not mounted. A folder stays if it holds an object, or another process uses it.
func (s *Store) removeUnusedFolders() {
	if s.madeRoot || (s.madeTmp && !s.hasWritten()) {
		_ = s.fs.Remove(s.path(tmpFolder)) // fails if the folder is not empty
	}
	if s.madeRoot {
		_ = s.fs.Remove(s.root)
	}
}

var _ objstore.Store = (*Store)(nil)
