package client

import (
	"context"
	"sync"
	"time"

	"github.com/twmb/franz-go/pkg/kmsg"
)

// keptConnectionIdleMax is how long a kept connection waits for the next request. A registry's client has no Close.
const keptConnectionIdleMax = time.Second

// connectionKeeper lets the requests to the cluster's registry share a connection, which spares each a handshake and a
// login. It neither explains nor repeats failures, so it serves only while WithConn is known to succeed.
type connectionKeeper struct {
	flags *Flags

	mu      sync.Mutex
	allowed bool
	current *keptConnection // nil until it is needed
}

type keptConnection struct {
	*Connection
	brokers func() ([]kmsg.Requestor, error) // see brokersToTryForRegistry

	// connectionKeeper.mu guards these.
	users  int
	expiry *time.Timer // runs while there are no users
}

// allow is called after a request has succeeded on a connection of its own.
func (k *connectionKeeper) allow() {
	k.mu.Lock()
	defer k.mu.Unlock()
	k.allowed = true
}

// try runs do on the kept connection, if that is allowed, and reports whether it succeeded. Calls may overlap.
func (k *connectionKeeper) try(ctx context.Context, do func(context.Context, []kmsg.Requestor) error) bool {
	conn := k.acquire()
	if conn == nil {
		return false
	}
	defer k.flags.NoteIfSlow("an answer from " + k.flags.Bootstrap)()
	stop := context.AfterFunc(ctx, func() { conn.Abort(nil) }) // kgo ignores ctx during its handshake
	brokers, err := conn.brokers()
	if err == nil {
		err = do(ctx, brokers)
	}
	aborted := !stop()
	k.release(conn, err != nil || aborted)
	return err == nil
}

// acquire returns nil if there may be no kept connection.
func (k *connectionKeeper) acquire() *keptConnection {
	k.mu.Lock()
	defer k.mu.Unlock()
	if !k.allowed {
		return nil
	}
	if k.current == nil {
		life, conn, err := k.flags.Connect(context.Background()) // this does not dial yet
		if err != nil {
			return nil
		}
		kept := &keptConnection{Connection: conn}
		kept.brokers = sync.OnceValues(func() ([]kmsg.Requestor, error) { return conn.brokersToTryForRegistry(life) })
		kept.expiry = time.AfterFunc(keptConnectionIdleMax, func() { k.closeIfUnused(kept) })
		k.current = kept
	}
	k.current.users++
	k.current.expiry.Stop()
	return k.current
}

func (k *connectionKeeper) release(conn *keptConnection, failed bool) {
	k.mu.Lock()
	defer k.mu.Unlock()
	if failed && k.current == conn {
		k.current, k.allowed = nil, false
	}
	conn.users--
	if conn.users == 0 {
		conn.expiry.Reset(keptConnectionIdleMax)
	}
}

func (k *connectionKeeper) closeIfUnused(conn *keptConnection) {
	k.mu.Lock()
	unused := conn.users == 0
	if unused && k.current == conn {
		k.current = nil
	}
	k.mu.Unlock()
	if unused {
		conn.Shutdown()
	}
}
