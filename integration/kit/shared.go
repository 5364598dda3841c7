package kit

import (
	"context"
	"os"
	"sync"
	"testing"
)

// Shared returns a function that gives each test the same cluster. The first call starts
// the cluster, and it runs until Main ends. Tests must not stop its nodes.
func Shared(start func(testing.TB) *Cluster) func(testing.TB) *Cluster {
	var once sync.Once
	var started *Cluster
	return func(t testing.TB) *Cluster {
		t.Helper()
		once.Do(func() { started = start(Lasting(t)) })
		if started == nil {
			t.Fatal("the shared cluster did not start")
		}
		c := *started
		c.t, c.Nodes = t, nil
		for _, s := range started.Nodes {
			c.Nodes = append(c.Nodes, &Server{
				Dir:           s.Dir,
				Addr:          s.Addr,
				Admin:         s.Admin,
				Ready:         s.Ready,
				CommandConfig: s.CommandConfig,
				t:             t,
				set:           s.set,
				cmd:           s.cmd,
				exited:        s.exited,
				log:           s.log,
			})
		}
		return &c
	}
}

// Lasting returns t with folders and cleanups that last until Main ends.
func Lasting(t testing.TB) testing.TB { return lasting{t} }

type lasting struct{ testing.TB }

var atEnd struct {
	sync.Mutex
	cleanups []func()
}

func (lasting) Cleanup(f func()) {
	atEnd.Lock()
	defer atEnd.Unlock()
	atEnd.cleanups = append(atEnd.cleanups, f)
}

func (l lasting) TempDir() string {
	dir, err := os.MkdirTemp("", "strandline-shared-")
	if err != nil {
		l.Fatal(err)
	}
	l.Cleanup(func() { _ = os.RemoveAll(dir) })
	return dir
}

func (lasting) Context() context.Context { return context.Background() }

// Failed keeps cleanups from logging to a test that has ended.
func (lasting) Failed() bool { return false }

// cleanUpLasting runs after all tests. A cleanup may add another.
func cleanUpLasting() {
	for n := len(atEnd.cleanups); n > 0; n = len(atEnd.cleanups) {
		last := atEnd.cleanups[n-1]
		atEnd.cleanups = atEnd.cleanups[:n-1]
		last()
	}
}
