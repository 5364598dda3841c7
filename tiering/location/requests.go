package location

import (
	"context"
	"errors"
	"slices"
	"strings"

	"strandline/internal/cluster"
	"strandline/metadata/config"
	"strandline/metadata/image"
	"strandline/metadata/request"
)

// RestrictTiering sets NoTier in CreateTopics and AlterConfigs requests if the brokers may not share one store, or are
// attached. That prevents the request from making a topic tiered or a bucket topic.
// While the stores are in doubt, it refuses such a request with an error after which clients retry (S9).
func (g *Gate) RestrictTiering(ctx context.Context, req request.Request) (request.Request, error) {
	if !g.cfg.Metadata().Image().Clustered() && !g.cfg.Broker.Store.Attached {
		return req, nil
	}
	switch req := req.(type) {
	case request.CreateTopics:
		wanted := slices.ContainsFunc(req.Topics, g.wantsTier) ||
			slices.ContainsFunc(req.Topics, g.wantsBucketWritePath)
		why, err := g.awaitTieringVerdict(ctx, wanted)
		req.Topics = slices.Clone(req.Topics)
		for i := range req.Topics {
			req.Topics[i].NoTier = why
		}
		return req, err
	case request.SyncMirrorTopics:
		why, err := g.tieringUnavailableReason(ctx, slices.ContainsFunc(req.Topics, func(t request.MirrorTopic) bool {
			created := request.NewTopic{Name: t.Name, Configs: t.Configs}
			return t.ID.IsZero() && (g.wantsTier(created) || g.wantsBucketWritePath(created))
		}))
		req.NoTier = why
		return req, err
	case request.AlterConfigs:
		why, err := g.tieringUnavailableReason(ctx, slices.ContainsFunc(req.Resources, func(a request.AlterConfig) bool {
			return slices.ContainsFunc(a.Ops, func(op request.ConfigOp) bool {
				return op.Key == image.RemoteStorageEnableKey || (op.Key == config.WritePathKey && isBucketWritePath(op.Value))
			})
		}))
		req.Resources = slices.Clone(req.Resources)
		for i := range req.Resources {
			req.Resources[i].NoTier = why
		}
		return req, err
	}
	return req, nil
}

func (g *Gate) wantsTier(t request.NewTopic) bool {
	if value, set := t.Configs[image.RemoteStorageEnableKey]; set {
		return strings.EqualFold(strings.TrimSpace(value), "true")
	}
	return (g.cfg.Broker.TierByDefault || g.cfg.Broker.TierCompactedByDefault) && !cluster.IsInternalTopic(t.Name)
}

func (g *Gate) wantsBucketWritePath(t request.NewTopic) bool {
	if value, set := t.Configs[config.WritePathKey]; set {
		return isBucketWritePath(value)
	}
	return g.cfg.Broker.TopicDefaults(g.cfg.Metadata().Image().WithRegisteredTopicDefaults(g.cfg.Broker.Static)).Bucket &&
		!cluster.IsInternalTopic(t.Name)
}

func isBucketWritePath(value string) bool { return strings.TrimSpace(value) == config.WritePathBucket }

// awaitTieringVerdict is tieringUnavailableReason, but waits out a doubt until ctx ends. A creation carries its
// client's timeout, so that client gets the cause in time. One that retries would end with a timeout of its own.
func (g *Gate) awaitTieringVerdict(ctx context.Context, wanted bool) (string, error) {
	for {
		why, err := g.tieringUnavailableReason(ctx, wanted)
		if err == nil || ctx.Err() != nil {
			return why, err
		}
	}
}

// tieringUnavailableReason returns why topics cannot become tiered, or "" if they can. It waits for the comparison of
// the brokers' stores only if wanted is set.
func (g *Gate) tieringUnavailableReason(ctx context.Context, wanted bool) (string, error) {
	if g.cfg.Broker.Store.Attached {
		return ErrAttached.Error(), nil
	}
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	if !wanted {
		cancel()
	}
	err := g.MayTier(ctx)
	if err == nil {
		return "", nil
	}
	if wanted && errors.Is(err, errInDoubt) {
		return "", request.Refuse(request.ErrNotController, "%v", err)
	}
	if wanted {
		g.cfg.Logger.Warn("a topic cannot be tiered", "cause", err)
	}
	return err.Error(), nil
}
