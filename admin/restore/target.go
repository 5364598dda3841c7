package restore

import (
	"context"
	"errors"
	"fmt"
	"strings"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"

	"strandline/admin/client"
	"strandline/admin/output"
	"strandline/admin/topic"
	"strandline/internal/cluster"
)

// Target is a topic that can take a plan's records.
type Target struct {
	// Exists is false if the restore creates the topic.
	Exists  bool
	id      kadm.TopicID
	configs map[string]string
}

// CheckTarget refuses a target that has had records (U3), has unfit settings, cannot be created, or has new
// readers (U5). It changes nothing.
func (s *Source) CheckTarget(ctx context.Context, p *Plan) (*Target, error) {
	t, err := s.checkTarget(ctx, p)
	if errors.Is(err, kerr.TopicAuthorizationFailed) {
		return nil, client.KafkaErrorf(kerr.TopicAuthorizationFailed,
			"the restore needs Create and Write on topic %s, or DescribeConfigs and Write if it exists", p.Target)
	}
	if err != nil {
		return nil, err
	}
	return t, s.checkReaders(ctx, p)
}

func (s *Source) checkTarget(ctx context.Context, p *Plan) (*Target, error) {
	if cluster.IsCoordinatorTopic(p.Target) || p.Target == cluster.SchemasTopic {
		return nil, fmt.Errorf("%s is an internal topic; give --to another name", p.Target)
	}
	found, err := s.client.FindTopic(ctx, p.Target)
	if errors.Is(err, kerr.UnknownTopicOrPartition) {
		t := &Target{configs: p.targetConfigs(s.own)}
		if pairs := p.corrections(t.configs, time.Now()); len(pairs) > 0 {
			return nil, fmt.Errorf("the restore needs %s; leave out that --config, and alter the topic afterwards",
				strings.Join(pairs, " and "))
		}
		_, err := s.sendCreation(ctx, (*kadm.Client).ValidateCreateTopics, p, t)
		return t, err
	}
	if err != nil {
		return nil, err
	}
	if cluster.TopicID(found.ID) == p.topic.ID {
		return nil, fmt.Errorf("%s is the topic to restore from; give --to a new name", p.Target)
	}
	if err := s.checkUnused(ctx, p.Target); err != nil {
		return nil, err
	}
	if len(found.Partitions) != len(p.Partitions) {
		return nil, fmt.Errorf("topic %s has %s, and the restore needs %d; give --to a new name",
			p.Target, output.Pluralize(int64(len(found.Partitions)), "partition"), len(p.Partitions))
	}
	settings, err := topic.ReadSettings(ctx, s.client, p.Target)
	if err != nil {
		return nil, err
	}
	t := &Target{Exists: true, id: found.ID, configs: valuesOf(settings)}
	if pairs := p.corrections(t.configs, time.Now()); len(pairs) > 0 {
		alter := s.client.Command("topic alter " + p.Target + " --config " + strings.Join(pairs, " --config "))
		return nil, fmt.Errorf("the settings of topic %s do not fit the records; give --to a new name, or run `%s`",
			p.Target, alter)
	}
	return t, nil
}

func (s *Source) checkUnused(ctx context.Context, name string) error {
	return s.client.WithAdmin(ctx, func(ctx context.Context, adm *kadm.Client) error {
		ends, err := adm.ListEndOffsets(ctx, name)
		if err != nil {
			return err
		}
		for _, end := range ends[name] {
			if end.Offset > 0 {
				return usedTargetError(name)
			}
		}
		return ends.Error()
	})
}

func usedTargetError(name string) error {
	return fmt.Errorf("topic %s has records, or has had some; give --to a new name. "+
		"If an interrupted restore has left the topic, it is incomplete, and you can delete it", name)
}

// creationCall is kadm's method that creates topics, or the one that only validates them.
type creationCall func(
	*kadm.Client, context.Context, int32, int16, map[string]*string, ...string,
) (kadm.CreateTopicResponses, error)

func (s *Source) sendCreation(ctx context.Context, send creationCall, p *Plan, t *Target) (id kadm.TopicID, err error) {
	configs := map[string]*string{}
	for key, value := range t.configs {
		configs[key] = &value
	}
	err = s.client.WithAdmin(ctx, func(ctx context.Context, adm *kadm.Client) error {
		answers, err := send(adm, ctx, int32(len(p.Partitions)), p.request.Replication, configs, p.Target)
		if err != nil {
			return err
		}
		answer := answers[p.Target]
		id = answer.ID
		return topic.ErrorWithBrokerMessage(p.Target, answer.Err, answer.ErrMessage)
	})
	return id, err
}
