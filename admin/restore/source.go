package restore

import (
	"context"
	"errors"
	"fmt"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"

	"strandline/admin/client"
	"strandline/admin/configfile"
	"strandline/admin/consume"
	"strandline/admin/report"
	"strandline/admin/usage"
	"strandline/broker/mirror"
	"strandline/internal/cluster"
	"strandline/metadata/config"
	"strandline/tiering/location"
	"strandline/tiering/manifest"
	"strandline/tiering/objstore"
	"strandline/tiering/objstore/drivers"
)

const (
	urlKey       = "remote.store.url"
	nameTheStore = "name the store with --set " + urlKey + "=URL"
	// storeAttempts is above a broker's, because a restore that fails has to start again.
	storeAttempts = 10
)

// Source is an object store that is open for reading, and the cluster to restore into.
type Source struct {
	client    *client.Flags
	manifests manifest.Writer
	// own says that the store is that cluster's tier, or a copy of it.
	own bool
	// brokerConfigs are those of one broker of the cluster. They are empty if the caller may not describe them.
	brokerConfigs map[string]string
}

// Open opens the cluster's store. The caller's settings give the credentials, and their Sets override its address.
func Open(ctx context.Context, c *client.Flags, caller configfile.Sources) (*Source, error) {
	parsed, _, given, err := configfile.Parse(caller)
	if err != nil {
		return nil, usage.Errorf("%w", err)
	}
	overrides := func(key string) bool { return given[key].Source == "--set" }
	clusterID, described, err := describeBroker(ctx, c)
	switch {
	case client.IsAuthorizationError(err) && !overrides(urlKey):
		return nil, client.KafkaErrorf(kerr.ClusterAuthorizationFailed,
			"finding the store needs DescribeConfigs on the cluster; or %s, and its other keys", nameTheStore)
	case err != nil && !client.IsAuthorizationError(err):
		return nil, err
	case described[urlKey] == "" && !overrides(urlKey): // a lone broker's default directory is in no config
		var tier report.Tier
		if err := c.GetJSON(ctx, report.TierPath, &tier); err != nil {
			return nil, fmt.Errorf("the broker has no %s, so %s: %w", urlKey, nameTheStore, err)
		}
		described[urlKey] = tier.Store.URL
	}
	driver := drivers.ConfigOf(withAddress(parsed.Store, described, overrides), nil, nil)
	driver.ReadOnly = true
	guard := objstore.DefaultGuardConfig()
	guard.Attempts = storeAttempts
	store, err := drivers.OpenGuarded(ctx, driver, guard)
	if err != nil {
		return nil, err
	}
	owner, found, err := location.NewOwnership(location.OwnershipConfig{Store: store}).PeekOwner(ctx, c.Timeout)
	switch where := store.Location(); {
	case errors.Is(err, objstore.ErrNoBucket):
		err = fmt.Errorf("%s does not exist, as seen from this machine; %s", where, nameTheStore)
	case err != nil:
		err = fmt.Errorf("cannot read %s with your own credentials: %w", where, err)
	case !found:
		err = fmt.Errorf("%s holds no cluster's tier, as seen from this machine; %s", where, nameTheStore)
	case owner.ClusterID != clusterID && !overrides(urlKey):
		err = fmt.Errorf("%s belongs to another cluster, %s; %s", where, owner.ClusterID, nameTheStore)
	}
	if err != nil {
		_ = store.Close()
		return nil, &client.ExplainedError{Err: err}
	}
	layout := manifest.Layout{Store: store.Location(), Location: owner.LocationID}
	return &Source{c, manifest.Writer{Store: store, Layout: layout}, owner.ClusterID == clusterID, described}, nil
}

// Close closes the store.
func (s *Source) Close() { _ = s.manifests.Store.Close() }

// withAddress returns the caller's settings with the store's address from a broker's configs.
func withAddress(s config.Store, described map[string]string, overrides func(key string) bool) config.Store {
	for key, value := range described {
		if value == "" || overrides(key) {
			continue
		}
		switch key {
		case urlKey:
			s.URL = value
		case "remote.store.endpoint":
			s.Endpoint = value
		case "remote.store.region":
			s.Region = value
		case "remote.store.path.style":
			s.PathStyle = value == "true"
		}
	}
	return s
}

// describeBroker returns the configs of the first broker that answers. The cluster id is set even if it refuses.
func describeBroker(ctx context.Context, c *client.Flags) (clusterID string, configs map[string]string, err error) {
	configs = map[string]string{}
	err = c.WithAdmin(ctx, func(ctx context.Context, adm *kadm.Client) error {
		meta, err := adm.BrokerMetadata(ctx)
		clusterID = meta.Cluster
		for _, broker := range meta.Brokers {
			var described kadm.ResourceConfigs
			described, err = adm.DescribeBrokerConfigs(ctx, broker.NodeID)
			if err == nil && len(described) == 1 {
				configs = valuesOf(described[0].Configs)
				return described[0].Err
			}
		}
		return client.FirstBrokerError(err)
	})
	return clusterID, configs, err
}

func valuesOf(configs []kadm.Config) map[string]string {
	values := map[string]string{}
	for _, c := range configs {
		if c.Value != nil {
			values[c.Key] = *c.Value
		}
	}
	return values
}

// present is what the cluster says of the old topic. The store learns of a trim or a deletion only later.
type present struct {
	deleted bool
	// starts and ends lack the partitions whose offsets the cluster does not tell.
	starts, ends map[int32]cluster.Offset
	// gaps is nil if the cluster does not tell them. gapsErr is set if it should have.
	gaps    mirror.Gaps
	gapsErr error
}

func (s *Source) readPresent(ctx context.Context, name string, id cluster.TopicID) (present, error) {
	var now present
	if !s.own {
		return now, nil
	}
	t, err := s.client.FindTopic(ctx, name)
	switch {
	case errors.Is(err, kerr.UnknownTopicOrPartition), err == nil && cluster.TopicID(t.ID) != id:
		now.deleted = true
		return now, nil
	case client.IsAuthorizationError(err):
		return now, nil
	case err != nil:
		return now, err
	}
	err = s.client.WithConn(ctx, func(ctx context.Context, conn *client.Connection) error {
		now = askPresent(ctx, conn, name)
		return nil
	})
	return now, err
}

// askPresent asks about a topic that exists. An offline partition must not stop the restore.
func askPresent(ctx context.Context, conn *client.Connection, name string) (now present) {
	now.gaps, now.gapsErr = consume.PermittedGaps(ctx, conn, name)
	starts, _ := conn.Admin().ListStartOffsets(ctx, name)
	ends, _ := conn.Admin().ListEndOffsets(ctx, name)
	now.starts = answeredOffsets(starts[name])
	now.ends = answeredOffsets(ends[name])
	return now
}

func answeredOffsets(listed map[int32]kadm.ListedOffset) map[int32]cluster.Offset {
	offsets := map[int32]cluster.Offset{}
	for n, answer := range listed {
		if answer.Err == nil {
			offsets[n] = cluster.Offset(answer.Offset)
		}
	}
	return offsets
}
