package client

import (
	"errors"
	"net/http"
)

// ErrNoRegistry is the error of a request to the cluster's own registry where no broker has one.
var ErrNoRegistry = errors.New("the cluster has no schema registry; set schema.registry.listeners on its nodes, or name another registry with --schema-registry")

func (c *Flags) ownRegistry() http.RoundTripper { return noRegistry{} }

type noRegistry struct{}

func (noRegistry) RoundTrip(*http.Request) (*http.Response, error) { return nil, ErrNoRegistry }
