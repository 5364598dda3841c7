package serve

import (
	"context"

	"strandline/broker/security/relay"
	"strandline/metadata/image"
	"strandline/server/admin"
	"strandline/server/httpauth"
)

// withConsole adds the web console to the admin listener's config. If the console requires no login, admin.token and
// admin.principals protect it instead.
func (n *Node) withConsole(cfg admin.Config) admin.Config {
	if n.cfg.Console != nil {
		auth := n.httpAuthConfig()
		auth.Pages = *n.cfg.Console
		n.consoleAuth = httpauth.New(auth)
		cfg.Console, cfg.GuardConsole = n.consoleAuth, n.consoleAuth.Anonymous()
	}
	return cfg
}

func (n *Node) announceConsole() {
	if n.consoleAuth != nil && n.consoleAuth.SignOnOff() != "" {
		n.cfg.Logger.Warn("single sign-on is off", "key", "console.oidc.*", "reason", n.consoleAuth.SignOnOff())
	}
	switch {
	case n.consoleAuth == nil:
	case n.consoleAuth.Off() != "":
		n.announcement.Console = "off (" + n.consoleAuth.Off() + ")"
		n.cfg.Logger.Info("the console is off", "reason", n.consoleAuth.Off())
	default:
		n.announcement.Console = n.consoleAuth.URL()
	}
}

// openConsole connects the web console to the brokers. Even if its own console is off, the node relays requests from
// the consoles of other nodes.
func (n *Node) openConsole(context.Context) error {
	brokers := relay.New(relay.Config{Broker: &n.cfg.Broker, Mesh: n.mesh, Image: n.meta.Image, Adopt: n.server.Adopt})
	if n.consoleAuth == nil {
		return nil
	}
	unsubscribe := n.meta.Subscribe(func(_ *image.Image, d *image.Delta) {
		if len(d.Access) > 0 {
			n.consoleAuth.UsersChanged()
		}
	})
	n.consoleAuth.Open(brokers)
	n.onClose("console", func(context.Context) error {
		unsubscribe()
		n.consoleAuth.Close()
		return nil
	})
	return nil
}
