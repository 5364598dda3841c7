package serve

import (
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"net/http"
	"strings"
	"sync"
	"sync/atomic"
	"syscall"

	"strandline/admin/report"
	"strandline/broker/api"
	"strandline/broker/extension"
	"strandline/broker/security/authorizer"
	"strandline/internal/cluster"
	"strandline/metadata/image"
	"strandline/metadata/request"
	"strandline/schema/importer"
	"strandline/schema/registrycoord"
	"strandline/schema/rest"
	"strandline/server/admin"
	"strandline/server/httpauth"
	"strandline/tiering/flush"
)

// schemaRegistry holds the components of the schema registry. log and api exist on every broker, because any broker may
// lead the schemas topic or receive a request from the command line.
type schemaRegistry struct {
	auth   *httpauth.Registry // nil without schema.registry.listeners
	log    *registrycoord.Registry
	api    atomic.Pointer[rest.API]
	mirror *importer.Mirror
}

func (n *Node) listenForSchemaRegistry() (err error) {
	b := &n.cfg.Broker
	if len(b.SchemaRegistry.Listeners) == 0 {
		return nil
	}
	n.schemas.auth, err = httpauth.NewRegistry(n.httpAuthConfig())
	if err != nil && b.SchemaRegistry.Optional {
		n.cfg.Logger.Warn("the schema registry does not listen", "reason", err)
		return nil
	}
	if err != nil {
		return &ExitError{Code: ExitConfig, Err: fmt.Errorf("schema.registry.listeners: %w", err)}
	}
	server := admin.New(admin.Config{
		Network: n.cfg.HTTPNetwork,
		Only:    n.schemas.auth,
		Logger:  n.cfg.Logger,
		Sockets: n.descriptors.AdminSocketsMax,
		Keys:    n.keys.ForListener(b.SchemaRegistry.TLS),
	})
	n.onClose("schema registry's listener", server.Close)
	for _, address := range b.SchemaRegistry.Listeners {
		bound, err := server.Listen(address)
		switch {
		case b.SchemaRegistry.Optional && errors.Is(err, syscall.EADDRINUSE):
			n.cfg.Logger.Warn(
				"the schema registry does not listen, because its port is in use; the commands and the console still reach it",
				"address", address, "remedy", "free the port, or set another in schema.registry.listeners")
		case err != nil:
			return &ExitError{Code: ExitListen, Err: fmt.Errorf("schema.registry.listeners: %w", err)}
		}
		n.announcement.Schemas = cmp.Or(n.announcement.Schemas, bound)
	}
	server.Serve()
	return nil
}

func (n *Node) startSchemaRegistry(ctx context.Context, restored bool) error {
	b := n.cfg.Broker
	n.schemas.log = registrycoord.New(registrycoord.Config{
		Self:     cluster.BrokerID(b.NodeID),
		Image:    n.meta.Image,
		CatchUp:  n.catchUpCatalog,
		Submit:   tierCheckingSubmitter{n}.Submit,
		NewTopic: func(img *image.Image, tiered bool) request.NewTopic { return api.SchemasTopicFor(img, b, tiered) },
		Mesh:     n.mesh,
		Replica:  n.replicas.Get,
		Now:      n.cfg.Now,
		Attached: n.attached(),
		HasStore: func(ctx context.Context) (has bool, err error) {
			if has = !n.attached() && n.backup.StoreInUse(); has && n.ownership.MayWrite() != nil {
				_, err = n.ownership.Check(ctx)
			}
			return has, err
		},
		Stored: func(tp cluster.TopicPartition) cluster.Offset {
			sum, _ := n.Catalog().Summary(tp)
			return sum.RemoteEnd
		},
		Upload: func(ctx context.Context, tp cluster.TopicPartition) string {
			return n.flushes.AdvanceFlush(ctx, []flush.Item{{Partition: tp}})[0].Why
		},
	})
	if restored {
		if err := n.schemas.log.SkipReservedIDs(ctx); err != nil {
			return err
		}
	}
	if b.Static["remote.store.url"] != "" {
		ctx, cancel := context.WithCancel(context.Background())
		var tiering sync.WaitGroup
		tiering.Go(func() { n.schemas.log.EnsureTopicTiered(ctx) })
		n.onClose("schema registry's tier", func(context.Context) error {
			cancel()
			tiering.Wait()
			return nil
		})
	}
	routes := rest.New(n.schemas.log, n.audit, n.registry)
	n.schemas.api.Store(routes)
	n.schemas.mirror = importer.NewMirror(routes, n.schemas.log.SkipIDs)
	if d := n.schemas.auth; d != nil {
		d.Open(routes.Serve)
		n.onClose("schema registry", func(context.Context) error {
			d.Close()
			return nil
		})
	}
	return nil
}

// statusOrSchemaHandler serves the status and schema registry requests that commands send over Kafka connections.
func (n *Node) statusOrSchemaHandler() func(context.Context, authorizer.Rights, string) []byte {
	return func(ctx context.Context, caller authorizer.Rights, path string) []byte {
		text, found := strings.CutPrefix(path, extension.SchemasPath)
		if !found {
			return n.status.ResponseForClient(ctx, caller, path)
		}
		var r rest.Request
		response := report.StatusResponse{Status: http.StatusNotImplemented}
		routes := n.schemas.api.Load()
		if routes != nil && (n.schemas.auth != nil || n.schemas.log.InUse()) && json.Unmarshal([]byte(text), &r) == nil {
			response.Status = http.StatusOK
			response.Body, _ = json.Marshal(routes.Serve(ctx, caller, r))
		}
		data, _ := json.Marshal(response) // cannot fail: the response body is valid JSON
		return data
	}
}
