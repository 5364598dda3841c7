package nodeauth

import (
	"context"
	"net"
	"slices"
	"sync/atomic"

	"strandline/broker/security/audit"
	"strandline/internal/connlimit"
	"strandline/internal/keystore"
	"strandline/internal/peer"
	"strandline/metadata/config"
)

// ShareListener passes other nodes' connections on a listener to the mesh, if the listener accepts
// nodes. It returns a listener of the remaining connections.
func (a *Auth) ShareListener(mesh *peer.Mesh, name string, l net.Listener) net.Listener {
	if !a.acceptsNodes(name) {
		return l
	}
	b := a.cfg.Broker
	scope := peer.InterBroker
	if slices.Contains(b.ControllerListeners, name) {
		scope = peer.Controller
	} else if _, listens := b.ControllerListener(); !listens {
		scope |= peer.Controller
	}
	return mesh.Split(l, scope, a.guard(name))
}

func (a *Auth) acceptsNodes(listener string) bool {
	b := a.cfg.Broker
	return b.IsNodeListener(listener) ||
		(b.CanFormCluster() && b.Nodes.Transition != config.TransitionNone && a.acceptsNodesInTransition(listener))
}

// acceptsNodesInTransition reports whether a client listener accepts connections from other nodes during
// node.security.transition. A listener without authentication does so only if the node listeners also admit anonymous
// callers.
func (a *Auth) acceptsNodesInTransition(listener string) bool {
	b := a.cfg.Broker
	return b.Authenticates(listener) || b.Nodes.AcceptsPlaintext() || !b.Authenticates(b.InterBrokerListener)
}

func (a *Auth) guard(listener string) peer.Guard {
	b := a.cfg.Broker
	g := peer.Guard{
		Listener: listener, Plaintext: b.Nodes.AcceptsPlaintext() && b.IsNodeListener(listener),
		NodesOnly: b.Secured() && slices.Contains(b.ControllerListeners, listener),
	}
	g.Audit = func(at peer.AuthAttempt) {
		caller := audit.Caller{Principal: at.Principal, Remote: at.Remote, Listener: listener, Node: true}
		if peer.IsHangUp(at.Err) {
			a.cfg.Audit.LoginHungUp(caller, at.Mechanism, at.Err)
			return
		}
		a.cfg.Audit.Login(caller, at.Mechanism, at.Err)
	}
	if store := a.cfg.Keys(listener); store != nil {
		g.TLS = func(ctx context.Context, raw net.Conn, pause connlimit.Pause) (net.Conn, string, error) {
			c, err := store.Accept(ctx, raw, pause)
			if err != nil {
				return nil, "", closedAsEOF(err)
			}
			return c, c.Principal(), nil
		}
	}
	if b.UsesSASL(listener) {
		g.Login = func(mechanism string) (peer.SASLExchange, error) { return a.cfg.Logins.AcceptNode(listener, mechanism) }
		g.Watch = func(mechanism, principal string, revoke func()) (func(), error) {
			return a.cfg.Logins.WatchNode(listener, mechanism, principal, revoke)
		}
	}
	if b.Authenticates(listener) {
		own := a.ownPrincipal(listener)
		g.Admits = func(ctx context.Context, principal string) bool {
			// Strangers share these two principals with any node that has one.
			isName := principal != peer.Anonymous && principal != keystore.Nameless
			return slices.Contains(b.Nodes.Principals, principal) || (isName && principal == own(ctx))
		}
	}
	return g
}

// ownPrincipal returns a function that finds this node's principal on a listener, or "".
// A caller with that principal holds a node's credentials.
func (a *Auth) ownPrincipal(listener string) func(context.Context) string {
	if !a.cfg.Broker.UsesSASL(listener) {
		return func(context.Context) string { return a.cfg.Keys(listener).OwnPrincipal() }
	}
	var known atomic.Pointer[string]
	return func(ctx context.Context) string {
		if p := known.Load(); p != nil {
			return *p
		}
		p := a.logInToSelf(ctx, listener)
		if p != "" {
			known.Store(&p)
		}
		return p
	}
}

// logInToSelf runs both sides of this node's login. That is the only way to learn an OAuth token's principal.
func (a *Auth) logInToSelf(ctx context.Context, listener string) string {
	login := a.credentials[listener].Login
	exchange, err := a.cfg.Logins.AcceptNode(listener, login.Name())
	if err != nil {
		return ""
	}
	session, token, err := login.Authenticate(ctx, "")
	for done := false; err == nil && !done; {
		reply, principal, refused := exchange(ctx, token)
		if refused != nil {
			return ""
		}
		if principal != "" {
			return principal
		}
		done, token, err = session.Challenge(reply)
	}
	return ""
}
