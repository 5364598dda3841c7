package serve

import (
	"context"
	"errors"
	"io/fs"
	"log/slog"

	"strandline/broker/security/nodeauth"
	"strandline/broker/security/sasl"
	"strandline/internal/keystore"
	"strandline/metadata/config"
	"strandline/tiering/objstore/drivers"
)

var errAttachWithoutBroker = errors.New("--attach needs a broker, but process.roles names none")

// Check validates parsed settings as a start would, but writes nothing and leaves the node's data alone. A failure
// that depends on files or on the environment is only a warning: the check may run before the files are installed,
// or as another user.
func Check(ctx context.Context, b config.Broker, attach bool) (warnings []error, _ error) {
	if b.HasRole(config.RoleBroker) {
		store := drivers.ConfigOf(b.Store, nil, nil)
		if err := drivers.CheckSettings(store); err != nil {
			return nil, err
		}
		if err := drivers.CheckEnvironment(ctx, store); err != nil {
			warnings = append(warnings, err)
		}
	} else if attach {
		return nil, errAttachWithoutBroker
	}
	err := checkSecurity(ctx, b)
	if errors.Is(err, fs.ErrNotExist) || errors.Is(err, fs.ErrPermission) {
		return append(warnings, err), nil
	}
	return warnings, err
}

// checkSecurity reads the key stores, the settings of clients' logins, and this node's own login.
func checkSecurity(ctx context.Context, b config.Broker) error {
	logger := slog.New(slog.DiscardHandler)
	keys, err := keystore.OpenSet(b.TLS, logger, nil)
	if err != nil {
		return err
	}
	logins, err := sasl.New(sasl.Config{Broker: b})
	if err == nil {
		_, err = nodeauth.New(nodeauth.Config{Broker: &b, Keys: keys.ForListener, Logins: logins, Logger: logger})
		logins.Close()
	}
	return errors.Join(err, keys.Close(ctx))
}
