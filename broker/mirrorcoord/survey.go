package mirrorcoord

import (
	"cmp"
	"context"
	"errors"
	"maps"
	"slices"
	"strconv"
	"sync"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"strandline/broker/mirror"
	"strandline/internal/cluster"
	"strandline/metadata/access"
)

// registryTopic is where Confluent's registry, Karapace and Redpanda keep their schemas by default.
const registryTopic = "_schemas"

// survey reads once what a source holds and a mirror does not copy. Its parts run at the same time, and each
// writes its own fields of the inventory.
type survey struct {
	sourceReader
	found mirror.Inventory
}

// inventory fails only if the source does not answer at all. It notes other failures in the result.
func (s sourceReader) inventory(ctx context.Context) (mirror.Inventory, error) {
	ctx, cancel := context.WithTimeout(ctx, stepTimeout)
	defer cancel()
	v := &survey{sourceReader: s, found: mirror.Inventory{At: time.Now()}}
	versions, err := kmsg.NewPtrApiVersionsRequest().RequestWith(ctx, s.client)
	if err != nil {
		return mirror.Inventory{}, err
	}
	serves := func(key kmsg.Key) bool {
		return slices.ContainsFunc(versions.ApiKeys, func(k kmsg.ApiVersionsResponseApiKey) bool {
			return k.ApiKey == key.Int16()
		})
	}
	const describe, describeConfigs = "Describe on the cluster", "DescribeConfigs on the cluster"
	parts := []struct {
		what, right string
		needs       kmsg.Key // a source without this API has no such thing, or cannot list it
		read        func(context.Context) error
	}{
		{"share groups and unselected groups", describe, kmsg.ListGroups, v.readGroups},
		{"SCRAM users", describe, kmsg.DescribeUserSCRAMCredentials, v.readUsers},
		{"ACLs", describe, kmsg.DescribeACLs, v.readACLs},
		{"quotas", describeConfigs, kmsg.DescribeClientQuotas, v.readQuotas},
		{"broker configs and delegation tokens", describeConfigs, kmsg.DescribeConfigs, v.readBrokerConfigs},
		{
			"group configs and client metrics subscriptions",
			describeConfigs, kmsg.ListConfigResources, v.readConfigResources,
		},
		{"transactional ids", "Describe on the transactional ids", kmsg.ListTransactions, v.readTransactionalIDs},
		{"schemas and transactions", "Describe on the topics", kmsg.Metadata, v.readInternalTopics},
	}
	errs := make([]error, len(parts))
	var reading sync.WaitGroup
	for i, part := range parts {
		if serves(part.needs) {
			reading.Go(func() { errs[i] = part.read(ctx) })
		} else if part.needs == kmsg.DescribeUserSCRAMCredentials || part.needs == kmsg.DescribeClientQuotas {
			errs[i] = errors.New("the source has no request for that") // Kafka had both long before
		}
	}
	reading.Wait()
	for i, err := range errs {
		if errors.Is(err, kerr.ClusterAuthorizationFailed) {
			v.found.Unread = append(v.found.Unread, mirror.Unread{What: parts[i].what, Right: parts[i].right})
		} else if err != nil {
			v.found.Unread = append(v.found.Unread, mirror.Unread{What: parts[i].what, Err: err})
		}
	}
	return v.found, nil
}

func (s *survey) readGroups(ctx context.Context) error {
	listed, err := kadm.NewClient(s.client).ListGroups(ctx)
	var shareGroups []string
	for _, g := range listed.Sorted() {
		if g.ProtocolType == shareProtocol {
			shareGroups = append(shareGroups, g.Group)
		} else {
			s.found.Groups = append(s.found.Groups, g.Group)
		}
	}
	for names := range slices.Chunk(shareGroups, namesPerRequest) {
		queues := s.readQueues(ctx, names)
		for _, name := range names {
			s.found.ShareGroups = append(s.found.ShareGroups, mirror.ShareGroup{Name: name, Topics: queues[name]})
		}
	}
	return err
}

// readQueues returns the partitions of share groups, by group and topic. It leaves out the groups that the source does
// not describe, which are named all the same.
func (s *survey) readQueues(ctx context.Context, groups []string) map[string]map[string][]mirror.Queue {
	req := kmsg.NewPtrDescribeShareGroupOffsetsRequest()
	for _, name := range groups {
		req.Groups = append(req.Groups, kmsg.DescribeShareGroupOffsetsRequestGroup{GroupID: name})
	}
	all := map[string]map[string][]mirror.Queue{}
	for _, shard := range s.client.RequestSharded(ctx, req) {
		resp, ok := shard.Resp.(*kmsg.DescribeShareGroupOffsetsResponse)
		if !ok || shard.Err != nil {
			continue
		}
		for _, g := range resp.Groups {
			topics := map[string][]mirror.Queue{}
			for _, t := range g.Topics {
				topics[t.Topic] = queuesOf(t, resp.Version)
			}
			all[g.GroupID] = topics
		}
	}
	return all
}

func queuesOf(t kmsg.DescribeShareGroupOffsetsResponseGroupTopic, version int16) (queues []mirror.Queue) {
	for _, p := range t.Partitions {
		q := mirror.Queue{Partition: p.Partition, Start: p.StartOffset, Unfinished: p.Lag, Unread: p.ErrorCode != 0}
		if version < 1 || q.Unread {
			q.Unfinished = -1
		}
		queues = append(queues, q)
	}
	return queues
}

func (s *survey) readUsers(ctx context.Context) error {
	req := kmsg.NewPtrDescribeUserSCRAMCredentialsRequest()
	// null also means all, but Kafka 4.4 never answers it with a refusal
	req.Users = []kmsg.DescribeUserSCRAMCredentialsRequestUser{}
	resp, err := req.RequestWith(ctx, s.client)
	if err != nil {
		return err
	}
	for _, u := range resp.Results {
		for _, c := range u.CredentialInfos {
			s.found.Users = append(s.found.Users, mirror.User{Name: u.User, Mechanism: access.Mechanism(c.Mechanism)})
		}
	}
	return kerr.ErrorForCode(resp.ErrorCode)
}

func (s *survey) readACLs(ctx context.Context) (err error) {
	if s.clusterRight(ctx) == mirror.RightMissing { // Kafka would log its refusal as an error, with a stack trace
		return kerr.ClusterAuthorizationFailed
	}
	s.found.ACLs, err = s.acls(ctx)
	if errors.Is(err, kerr.SecurityDisabled) {
		return nil
	}
	return err
}

func (s *survey) readQuotas(ctx context.Context) error {
	resp, err := kmsg.NewPtrDescribeClientQuotasRequest().RequestWith(ctx, s.client)
	if err != nil {
		return err
	}
	for _, e := range resp.Entries {
		names := map[string]access.Name{}
		for _, part := range e.Entity {
			names[part.Type] = access.DefaultName
			if part.Name != nil {
				names[part.Type] = access.NameOf(*part.Name)
			}
		}
		entity := access.Entity{User: names["user"], ClientID: names["client-id"], IP: names["ip"]}
		for _, limit := range e.Values {
			s.found.Quotas = append(s.found.Quotas, access.Quota{Entity: entity, Key: limit.Key, Value: limit.Value})
		}
	}
	return kerr.ErrorForCode(resp.ErrorCode)
}

// readBrokerConfigs also learns whether the source issues delegation tokens. A listing of those would hand their
// secrets to this broker.
func (s *survey) readBrokerConfigs(ctx context.Context) error {
	req := kmsg.NewPtrMetadataRequest()
	req.Topics = []kmsg.MetadataRequestTopic{}
	meta, err := s.metadata(ctx, req)
	if err != nil {
		return err
	}
	var brokers []string
	for _, b := range meta.Brokers {
		brokers = append(brokers, strconv.Itoa(int(b.NodeID)))
	}
	described, failed := s.configs(ctx, kmsg.ConfigResourceTypeBroker, brokers)
	for _, configs := range described {
		for _, c := range configs {
			dynamic := c.Source == kmsg.ConfigSourceDynamicBrokerConfig ||
				c.Source == kmsg.ConfigSourceDynamicDefaultBrokerConfig
			if dynamic {
				s.found.BrokerConfigs = append(s.found.BrokerConfigs, mirror.BrokerConfig{
					Key:   c.Name,
					Value: *cmp.Or(c.Value, new(string)),
				})
			}
			if (c.Name == "delegation.token.secret.key" || c.Name == "delegation.token.master.key") &&
				c.Source == kmsg.ConfigSourceStaticBrokerConfig {
				s.found.IssuesTokens = true
			}
		}
	}
	return cmp.Or(slices.Collect(maps.Values(failed))...)
}

func (s *survey) readConfigResources(ctx context.Context) error {
	req := kmsg.NewPtrListConfigResourcesRequest()
	req.ResourceTypes = []int8{int8(kmsg.ConfigResourceTypeGroupConfig), int8(kmsg.ConfigResourceTypeClientMetrics)}
	resp, err := req.RequestWith(ctx, s.client)
	if err == nil {
		err = kerr.ErrorForCode(resp.ErrorCode)
	}
	if err != nil {
		return err
	}
	var groups []string
	for _, r := range resp.ConfigResources {
		if kmsg.ConfigResourceType(r.Type) == kmsg.ConfigResourceTypeGroupConfig {
			groups = append(groups, r.Name)
		} else {
			s.found.Subscriptions = append(s.found.Subscriptions, r.Name)
		}
	}
	if resp.Version == 0 { // Kafka 4.0 has group configs, but cannot list them
		listed, err := kadm.NewClient(s.client).ListGroupsByType(ctx, []string{"consumer"})
		if err != nil {
			return err
		}
		groups = listed.Groups()
	}
	return s.readGroupConfigs(ctx, groups)
}

func (s *survey) readGroupConfigs(ctx context.Context, groups []string) (err error) {
	described, failed := s.configs(ctx, kmsg.ConfigResourceTypeGroupConfig, groups)
	for _, name := range groups {
		switch {
		case failed[name] == nil:
			own := valuesOf(described[name], func(c sourceConfig) bool { return c.Source == kmsg.ConfigSourceGroupConfig })
			s.found.GroupConfigs = append(s.found.GroupConfigs, mirror.GroupConfig{Group: name, Overrides: own})
		case errors.Is(failed[name], kerr.GroupAuthorizationFailed):
			s.found.GroupConfigs = append(s.found.GroupConfigs, mirror.GroupConfig{Group: name})
		case !errors.Is(failed[name], kerr.InvalidRequest): // which a source without group configs answers
			err = failed[name]
		}
	}
	return err
}

func (s *survey) readTransactionalIDs(ctx context.Context) error {
	resp, err := kmsg.NewPtrListTransactionsRequest().RequestWith(ctx, s.client)
	if err != nil {
		return err
	}
	for _, t := range resp.TransactionStates {
		s.found.TransactionalIDs = append(s.found.TransactionalIDs, t.TransactionalID)
	}
	return kerr.ErrorForCode(resp.ErrorCode)
}

func (s *survey) readInternalTopics(ctx context.Context) error {
	listed, err := s.lists(ctx, []string{cluster.TransactionsTopic, cluster.SchemasTopic, registryTopic})
	s.found.RanTransactions = listed[cluster.TransactionsTopic]
	s.found.HasSchemas = listed[cluster.SchemasTopic] || listed[registryTopic]
	return err
}
