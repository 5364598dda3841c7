package gather

import (
	"cmp"
	"context"
	"slices"

	"github.com/twmb/franz-go/pkg/kmsg"

	"strandline/admin/client"
	"strandline/admin/doctor"
	"strandline/admin/report"
	"strandline/internal/cluster"
	"strandline/metadata/config"
)

// topicsPerRequest keeps a DescribeConfigs request short for the broker.
const topicsPerRequest = 500

func (r reader) readTopics(ctx context.Context, seed kmsg.Requestor, meta *kmsg.MetadataResponse) {
	ctx, cancel := context.WithTimeout(ctx, 2*r.stepTimeout)
	defer cancel()
	topics := listTopics(r.facts.Status, meta)
	r.facts.Topics = topics
	r.facts.TopicsError = whyTopicsMayBeHidden(ctx, seed, r.facts.Status, meta)
	var readable []*doctor.Topic
	for i := range topics {
		if topics[i].ConfigError == "" {
			readable = append(readable, &topics[i])
		}
	}
	for batch := range slices.Chunk(readable, topicsPerRequest) {
		readTopicConfigs(ctx, seed, batch)
	}
}

// listTopics gives a partition that is moving the replicas that it will have afterwards.
func listTopics(status *report.Cluster, meta *kmsg.MetadataResponse) (topics []doctor.Topic) {
	moves := map[string]map[int]report.Partition{}
	for _, p := range cmp.Or(status, &report.Cluster{}).Partitions {
		if !p.Moving() {
			continue
		}
		if moves[p.Topic] == nil {
			moves[p.Topic] = map[int]report.Partition{}
		}
		moves[p.Topic][int(p.Partition)] = p
	}
	for _, listed := range meta.Topics {
		t := doctor.Topic{Name: *cmp.Or(listed.Topic, new(string))}
		t.Moves = moves[t.Name]
		if client.LacksDescribeConfigs(listed.AuthorizedOperations) {
			t.ConfigError = "you need DescribeConfigs on the topic"
		}
		for _, p := range listed.Partitions {
			var replicas []cluster.BrokerID
			for _, id := range p.Replicas {
				if !slices.Contains(t.Moves[int(p.Partition)].Removing, cluster.BrokerID(id)) {
					replicas = append(replicas, cluster.BrokerID(id))
				}
			}
			t.Replicas = append(t.Replicas, replicas)
		}
		topics = append(topics, t)
	}
	slices.SortFunc(topics, func(a, b doctor.Topic) int { return cmp.Compare(a.Name, b.Name) })
	return topics
}

// whyTopicsMayBeHidden returns "" if Metadata has listed every topic. That response does not say what it leaves out,
// but the status counts the replicas of hidden topics too.
func whyTopicsMayBeHidden(
	ctx context.Context, seed kmsg.Requestor, status *report.Cluster, meta *kmsg.MetadataResponse,
) string {
	var caller report.Whoami
	err := client.GetStatusFrom(ctx, seed, report.WhoamiPath, &caller)
	if err == nil && (caller.SuperUser || caller.ACLs != report.Enforced) {
		return ""
	}
	if status == nil {
		return "without Describe on the cluster, you cannot tell whether ACLs hide some"
	}
	unlisted := map[int32]int{}
	for _, n := range status.Nodes {
		unlisted[int32(n.ID)] = n.Replicas
	}
	for _, t := range meta.Topics {
		for _, p := range t.Partitions {
			for _, id := range p.Replicas {
				unlisted[id]--
			}
		}
	}
	for _, count := range unlisted {
		if count > 0 {
			return "you need Describe on all topics"
		}
	}
	return ""
}

// readTopicConfigs gives each topic its Config or its ConfigError.
func readTopicConfigs(ctx context.Context, broker kmsg.Requestor, topics []*doctor.Topic) {
	req := kmsg.NewPtrDescribeConfigsRequest()
	for _, t := range topics {
		req.Resources = append(req.Resources, kmsg.DescribeConfigsRequestResource{
			ResourceType: kmsg.ConfigResourceTypeTopic,
			ResourceName: t.Name,
			ConfigNames:  doctor.TopicKeys,
		})
	}
	resp, err := req.RequestWith(ctx, broker)
	if err != nil {
		for _, t := range topics {
			t.ConfigError = reasonOf(err)
		}
		return
	}
	answers := map[string]kmsg.DescribeConfigsResponseResource{}
	for _, answer := range resp.Resources {
		answers[answer.ResourceName] = answer
	}
	for _, t := range topics {
		answer, answered := answers[t.Name]
		// The broker's message may name the topic, and each topic would then get a line of its own.
		switch err := client.ResponseError(answer.ErrorCode, nil); {
		case !answered:
			t.ConfigError = noAnswer
		case err != nil:
			t.ConfigError = reasonOf(err)
		default:
			t.Keys = valuesOf(answer.Configs)
			t.MinISRIsDefault = slices.ContainsFunc(answer.Configs, func(c kmsg.DescribeConfigsResponseResourceConfig) bool {
				return c.Name == "min.insync.replicas" && c.Source == kmsg.ConfigSourceDefaultConfig
			})
			t.Config = new(config.EffectiveTopic(config.Layers{Topic: t.Keys}))
		}
	}
}

func valuesOf(configs []kmsg.DescribeConfigsResponseResourceConfig) map[string]string {
	values := map[string]string{}
	for _, c := range configs {
		if c.Value != nil {
			values[c.Name] = *c.Value
		}
	}
	return values
}
