package drivers

import (
	"context"

	"strandline/tiering/objstore"
	"strandline/tiering/objstore/azure"
	"strandline/tiering/objstore/gcs"
	"strandline/tiering/objstore/s3proto"
)

// CheckSettings returns the error with which Open would fail on any machine. It does no I/O.
func CheckSettings(cfg Config) error {
	loc, err := objstore.ParseURL(cfg.URL)
	if err != nil {
		return err
	}
	// A driver that has sent no request holds nothing to close.
	switch loc.Scheme {
	case objstore.SchemeS3:
		_, err = s3proto.NewSession(cfg.bucket(loc))
	case objstore.SchemeGCS:
		_, err = gcs.Open(cfg.bucket(loc), nil)
	case objstore.SchemeAzure:
		_, err = azure.Open(cfg.bucket(loc), azure.NoCredentials)
	}
	return err
}

// CheckEnvironment returns the error with which Open would fail in this process, as without a region. It writes
// nothing, and does not contact the store.
func CheckEnvironment(ctx context.Context, cfg Config) error {
	cfg.ReadOnly = true
	store, err := Open(ctx, cfg)
	if err != nil {
		return err
	}
	return store.Close()
}
