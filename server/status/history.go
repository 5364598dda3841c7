package status

import (
	"context"
	"fmt"
	"maps"
	"slices"
	"strings"

	"strandline/admin/report"
	"strandline/internal/cluster"
	"strandline/internal/peer"
	"strandline/metadata/access"
	"strandline/metadata/config"
	"strandline/server/status/timeline"
)

const (
	// historyMethod takes a brokerCallRequest, and returns a ledHistories.
	historyMethod = "status.history"
	// expiryMethod takes an expiryRequest, and returns a ledExpiry.
	expiryMethod = "status.expiry"
)

// ledHistories is about the partitions that one broker leads.
type ledHistories struct {
	Topics     map[string]ledHistory `json:"topics"` // by id
	Unfinished bool                  `json:"unfinished,omitempty"`
}

type ledHistory struct {
	Partitions int `json:"partitions"`
	timeline.History
}

// histories answers report.HistoryPath.
func (r *Reporter) histories(ctx context.Context, q Query) (report.Histories, error) {
	var req brokerCallRequest
	if q.topic != nil {
		req.Topic = q.topic.ID
	}
	answers, unanswered := askLeaders(ctx, r, q, historyMethod, r.serveHistory, req)
	all := report.Histories{Topics: map[string]report.History{}, Unanswered: unanswered}
	showsBytes := q.caller.MayList(access.Describe, access.Cluster, access.ClusterName)
	for t := range q.img.Topics() {
		if !q.includesTopic(t) {
			continue
		}
		var sum ledHistory
		id, unfinished := t.ID.String(), false
		for _, answer := range answers {
			sum.Partitions += answer.Topics[id].Partitions
			sum.Add(answer.Topics[id].History)
			unfinished = unfinished || answer.Unfinished
		}
		if sum.Partitions != len(t.Partitions) {
			all.Unfinished = all.Unfinished || unfinished
			continue
		}
		history := sum.Report()
		if !showsBytes {
			history.RemoteOnlyBytes = nil
		}
		all.Topics[t.Name] = history
	}
	return all, nil
}

func (r *Reporter) serveHistory(ctx context.Context, _ peer.Identity, req brokerCallRequest) (ledHistories, error) {
	if !r.Serving() || r.Replicas == nil {
		return ledHistories{}, errNotServing
	}
	led := ledHistories{Topics: map[string]ledHistory{}}
	add := func(t *timeline.Timeline, src timeline.Source, b *timeline.Budget) error {
		history, err := t.History(src, b)
		if err != nil {
			return err
		}
		id := src.Status.Partition.Topic.String()
		sum := led.Topics[id]
		sum.Partitions++
		sum.Add(history)
		led.Topics[id] = sum
		return nil
	}
	led.Unfinished = r.visitTimelines(ctx, req.Topic, add)
	return led, nil
}

// expiryRequest asks what a topic would lose if it had these configs.
type expiryRequest struct {
	Topic   cluster.TopicID   `json:"topic"`
	Configs map[string]string `json:"configs"`
}

// ledExpiry is about the partitions that one broker leads.
type ledExpiry struct {
	Partitions int  `json:"partitions"`
	Unfinished bool `json:"unfinished,omitempty"`
	report.Deleted
}

// expiry answers report.ExpiryPath.
func (r *Reporter) expiry(ctx context.Context, q Query) (report.Expiry, error) {
	if q.topic == nil {
		return report.Expiry{}, fmt.Errorf("%w in the request; add ?topic=NAME", ErrNoTopic)
	}
	if !q.caller.MayList(access.AlterConfigs, access.Topic, q.topic.Name) &&
		!q.caller.MayList(access.Describe, access.Cluster, access.ClusterName) {
		return report.Expiry{}, fmt.Errorf("%w: %s needs AlterConfigs on the topic, or Describe on the cluster",
			errDenied, q.caller.Principal)
	}
	configs, err := changedConfigs(q.topic.Configs, q.url.Query()["set"], q.url.Query()["reset"])
	if err != nil {
		return report.Expiry{}, fmt.Errorf("%w: %w", errBadQuery, err)
	}
	answers, unanswered := askLeaders(ctx, r, q, expiryMethod, r.serveExpiry, expiryRequest{q.topic.ID, configs})
	all := report.Expiry{MissingPartitions: len(q.topic.Partitions), Unanswered: unanswered}
	for _, answer := range answers {
		all.Add(answer.Deleted)
		all.MissingPartitions -= answer.Partitions
		all.Unfinished = all.Unfinished || answer.Unfinished
	}
	if all.MissingPartitions < 0 { // two brokers have counted one partition
		return report.Expiry{MissingPartitions: len(q.topic.Partitions), Unfinished: true}, nil
	}
	return all, nil
}

// changedConfigs returns a topic's configs with the pairs KEY=VALUE set, and other keys removed.
func changedConfigs(configs map[string]string, set, reset []string) (map[string]string, error) {
	changed := map[string]string{}
	maps.Copy(changed, configs)
	for _, pair := range set {
		key, value, _ := strings.Cut(pair, "=")
		if err := config.ValidateTopicValues(map[string]string{key: value}); err != nil {
			return nil, err
		}
		changed[key] = value
	}
	for _, key := range reset {
		delete(changed, key)
	}
	return changed, nil
}

func (r *Reporter) serveExpiry(ctx context.Context, _ peer.Identity, req expiryRequest) (led ledExpiry, _ error) {
	if !r.Serving() || r.Replicas == nil {
		return led, errNotServing
	}
	topic, exists := r.Meta.Image().TopicByID(req.Topic)
	if !exists {
		return led, nil
	}
	settings := r.Replicas.SettingsUnder(topic, req.Configs)
	add := func(t *timeline.Timeline, src timeline.Source, b *timeline.Budget) error {
		local := r.Replicas.Retention.StateOf(src.Status)
		src.Now = local.Now
		deleted, err := t.Expiry(src, local, settings, b)
		if err != nil {
			return err
		}
		led.Partitions++
		led.Add(deleted)
		return nil
	}
	led.Unfinished = r.visitTimelines(ctx, req.Topic, add)
	return led, nil
}

// askLeaders calls the leaders of a query's partitions concurrently. It returns their answers, and those that gave none.
func askLeaders[Req, Reply any](
	ctx context.Context, r *Reporter, q Query, method string, serve handler[Req, Reply], req Req,
) (answers []Reply, unanswered []report.UnansweredBroker) {
	leads := map[cluster.BrokerID]bool{}
	for t := range q.img.Topics() {
		if q.includesTopic(t) {
			for _, p := range t.Partitions {
				leads[p.Leader] = true
			}
		}
	}
	delete(leads, cluster.NoBroker)
	leaders := slices.Sorted(maps.Keys(leads))
	replies, errs := make([]Reply, len(leaders)), make([]error, len(leaders))
	peer.AskAll(slices.All(leaders), func(i int, id cluster.BrokerID) {
		replies[i], errs[i] = askAnyNode(ctx, r, q.img, id, method, serve, req)
	})
	seesCluster := q.caller.MayList(access.Describe, access.Cluster, access.ClusterName)
	for i, id := range leaders {
		switch {
		case errs[i] == nil:
			answers = append(answers, replies[i])
		case seesCluster: // the error may name an internal address
			unanswered = append(unanswered, report.UnansweredBroker{Broker: id, Error: errs[i].Error()})
		}
	}
	return answers, unanswered
}
