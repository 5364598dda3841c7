package warehouse

import (
	"context"
	"errors"
	"fmt"
	"net"
	"strings"
	"sync/atomic"
	"time"

	"github.com/apache/iceberg-go"
	icecatalog "github.com/apache/iceberg-go/catalog"
	"github.com/apache/iceberg-go/catalog/rest"
	"github.com/apache/iceberg-go/table"

	"strandline/table/rules"
)

// restCatalog is one table of a REST catalog.
type restCatalog struct {
	properties iceberg.Properties
	name       table.Identifier
	location   string // where to create the table; empty lets the catalog choose
	timeout    time.Duration
	client     *rest.Catalog // nil until the catalog has answered
	refused    atomic.Bool   // the latest answer was a 400
	loaded     string        // the URL of the metadata at the last load
}

// call runs a catalog request with a timeout, and connects first if need be.
func (r *restCatalog) call(ctx context.Context, do func(context.Context) error) (err error) {
	ctx, cancel := context.WithTimeout(ctx, r.timeout)
	defer cancel()
	r.refused.Store(false)
	if r.client == nil {
		err = r.connect(ctx)
	}
	if err == nil {
		err = do(ctx)
	}
	switch {
	case err == nil:
		return nil
	case errors.Is(err, icecatalog.ErrNoSuchTable):
		return ErrNoTable
	case errors.Is(err, table.ErrCommitFailed), errors.Is(err, icecatalog.ErrTableAlreadyExists):
		return ErrConflict
	case r.refused.Load() && errors.Is(err, rest.ErrOAuthError):
		return rules.Stopf("the catalog refuses the login (HTTP 400): %w; check credential and scope in the --catalog file",
			err)
	case r.refused.Load(), errors.Is(err, rest.ErrBadRequest):
		return rules.Stopf("the catalog refuses a request (HTTP 400): %w", err)
	case LoginRefused(err), errors.Is(err, rest.ErrAuthorizationExpired), errors.Is(err, rest.ErrOAuthError):
		r.close() // the next call asks for a new token
		return fmt.Errorf(
			"the login at the catalog failed: %w; check token or credential in the --catalog file, and the rights that they give",
			err,
		)
	}
	if errors.As(err, new(*net.OpError)) {
		// A wrapped dial error is explained as a broker's.
		return fmt.Errorf("the catalog does not answer: %v", err)
	}
	return fmt.Errorf("catalog: %w", err)
}

// LoginRefused reports whether the REST catalog rejected the token. Failures to obtain a token do not count, because
// the library's errors do not distinguish a wrong credential from a token server that is down.
func LoginRefused(err error) bool {
	return errors.Is(err, rest.ErrUnauthorized) || errors.Is(err, rest.ErrForbidden)
}

func (r *restCatalog) close() {
	if r.client != nil {
		_ = r.client.Close()
		r.client = nil
	}
}

func (r *restCatalog) load(ctx context.Context) (meta table.Metadata, url string, _ error) {
	err := r.call(ctx, func(ctx context.Context) error {
		loaded, err := r.client.LoadTable(ctx, r.name)
		if err == nil {
			meta, url = loaded.Metadata(), loaded.MetadataLocation()
			r.loaded = url
		}
		return err
	})
	return meta, url, r.addTableNameAdvice(err)
}

func (*restCatalog) earlierMetadataURLs(loaded table.Metadata) (urls []string) {
	for file := range loaded.PreviousFiles() {
		urls = append(urls, file.MetadataFile)
	}
	return urls
}

func (r *restCatalog) create(
	ctx context.Context, schema *iceberg.Schema, spec *iceberg.PartitionSpec, properties iceberg.Properties,
) error {
	err := r.call(ctx, func(ctx context.Context) error {
		// The login may lack the right to create a namespace that exists.
		namespaceErr := r.client.CreateNamespace(ctx, r.name[:len(r.name)-1], iceberg.Properties{})
		_, err := r.client.CreateTable(ctx, r.name, schema, icecatalog.WithPartitionSpec(spec),
			icecatalog.WithLocation(r.location), icecatalog.WithProperties(properties))
		if errors.Is(err, icecatalog.ErrNoSuchNamespace) {
			return errors.Join(err, namespaceErr)
		}
		return err
	})
	if errors.Is(err, rest.ErrBadRequest) && r.location == "" {
		err = fmt.Errorf("%w. A catalog that chooses no location, such as Glue, needs --warehouse", err)
	}
	return r.addTableNameAdvice(err)
}

// addTableNameAdvice adds the remedy for a name that the catalog may have refused.
func (r *restCatalog) addTableNameAdvice(err error) error {
	if r.client != nil && r.loaded == "" && errors.Is(err, rest.ErrBadRequest) {
		return fmt.Errorf("%w. If the catalog forbids the name %s, choose another with --namespace and --table",
			err, strings.Join(r.name, "."))
	}
	return err
}

func (r *restCatalog) commit(ctx context.Context, requirements []table.Requirement, updates []table.Update) error {
	err := r.call(ctx, func(ctx context.Context) error {
		_, _, err := r.client.CommitTable(ctx, r.name, requirements, updates)
		return err
	})
	// Java catalogs also answer 400 if a commit to another branch has taken the sequence number.
	base := r.loaded
	if errors.Is(err, rest.ErrBadRequest) {
		if _, url, loadErr := r.load(ctx); loadErr == nil && url != base {
			return ErrConflict
		}
	}
	return err
}
