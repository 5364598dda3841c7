package main

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"net/url"
	"os"
	"slices"
	"sort"
	"strings"
	"text/tabwriter"
	"time"

	"github.com/spf13/cobra"
	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"

	"strandline/metadata/cluster"
	"strandline/metadata/config"
)

type topicFlags struct {
	*clientFlags
	partitions  int32
	replication int16
	configs     []string
	delete      []string
	wait        bool
	forever     bool // --timeout was not given, so --wait has no limit
	namesOnly   bool
	long        bool
}

func newTopic(c *clientFlags) *cobra.Command {
	f := &topicFlags{clientFlags: c}
	cmd := parentOf(&cobra.Command{Use: "topic", Short: "Create, list, describe, alter and delete topics"})
	c.add(cmd)
	create := &cobra.Command{
		Use: "create NAME", Short: "Create a topic", Args: exactArgs(1, "one topic name"),
		RunE: func(cmd *cobra.Command, args []string) error { return f.create(cmd.Context(), args[0]) },
	}
	create.Flags().Int32Var(&f.partitions, "partitions", -1, "number of partitions (-1: the broker's default)")
	create.Flags().Int16Var(&f.replication, "replication-factor", -1, "number of replicas (-1: the broker's default)")
	create.Flags().StringArrayVar(&f.configs, "config", nil, "topic setting as `KEY=VALUE`; repeatable")
	list := &cobra.Command{
		Use: "list", Short: "List the topics with their partitions and sizes", Args: exactArgs(0, "no argument"),
		RunE: func(cmd *cobra.Command, _ []string) error { return f.list(cmd.Context()) },
	}
	list.Flags().BoolVarP(&f.namesOnly, "names", "q", false, "print only the names, one per line (the default in a pipe)")
	list.Flags().BoolVarP(&f.long, "long", "l", false, "print partitions and sizes too (the default on a terminal)")
	describe := &cobra.Command{
		Use: "describe NAME", Short: "Show a topic's retention settings, offsets and sizes", Args: exactArgs(1, "one topic name"),
		RunE: func(cmd *cobra.Command, args []string) error { return f.describe(cmd.Context(), args[0]) },
	}
	alter := &cobra.Command{
		Use: "alter NAME", Short: "Raise the partition count or change configs", Args: exactArgs(1, "one topic name"),
		RunE: func(cmd *cobra.Command, args []string) error { return f.alter(cmd.Context(), args[0]) },
	}
	alter.Flags().Int32Var(&f.partitions, "partitions", -1, "new number of partitions; it can only grow")
	alter.Flags().StringArrayVar(&f.configs, "config", nil, "topic setting as `KEY=VALUE`; repeatable")
	alter.Flags().StringArrayVar(&f.delete, "delete-config", nil, "reset this `KEY` to its default; repeatable")
	del := &cobra.Command{
		Use: "delete NAME", Short: "Delete a topic and its objects in the tier", Args: exactArgs(1, "one topic name"),
		RunE: func(cmd *cobra.Command, args []string) error {
			f.forever = !cmd.Flags().Changed("timeout")
			return f.remove(cmd.Context(), args[0])
		},
	}
	del.Flags().BoolVar(&f.wait, "wait", false, "wait until the topic's objects are deleted too; only an explicit --timeout limits the wait")
	cmd.AddCommand(create, list, describe, alter, del)
	return cmd
}

// keyValues reads k=v pairs.
func keyValues(pairs []string) (map[string]*string, error) {
	m := map[string]*string{}
	for _, p := range pairs {
		k, v, ok := strings.Cut(p, "=")
		if !ok || k == "" {
			return nil, usagef("--config %s: want k=v", p)
		}
		m[k] = &v
	}
	return m, nil
}

// withMessage adds the broker's sentence to a Kafka error of a topic.
func withMessage(name string, err error, message string) error {
	switch {
	case errors.Is(err, kerr.UnknownTopicOrPartition):
		return topicError(name, err)
	case err == nil || message == "":
		return err
	}
	return fmt.Errorf("%w: %s", err, message)
}

// refusedConfig is withMessage for a rejected configuration. It recognizes Apache
// Kafka's messages and adds advice.
func refusedConfig(topic string, err error, message string) error {
	const unknown = "Unknown topic config name: "
	if name, ok := strings.CutPrefix(message, unknown); ok {
		if near := config.Nearest(name, config.TopicScope); near != "" {
			message += " (did you mean " + near + "?)"
		}
	}
	if strings.HasPrefix(message, "Remote log storage only supports topics with cleanup.policy=delete") {
		message += " A compacted topic is not tiered: give --config remote.storage.enable=false with it, and for a topic that is tiered" +
			" --config remote.log.delete.on.disable=true, which deletes what it has in the tier."
	}
	return withMessage(topic, err, message)
}

func (f *topicFlags) create(ctx context.Context, name string) error {
	configs, err := keyValues(f.configs)
	if err != nil {
		return err
	}
	return f.withAdmin(ctx, func(ctx context.Context, adm *kadm.Client) error {
		resp, err := adm.CreateTopics(ctx, f.partitions, f.replication, configs, name)
		if err != nil {
			return err
		}
		r, err := resp.On(name, nil)
		if err == nil {
			err = r.Err
		}
		if err != nil {
			return refusedConfig(name, err, r.ErrMessage)
		}
		return f.print(map[string]any{"topic": name, "id": idText(r.ID), "partitions": r.NumPartitions, "replicationFactor": r.ReplicationFactor},
			fmt.Sprintf("created topic %s with %s", name, counted(int64(r.NumPartitions), "partition")))
	})
}

// idText is a topic id as Kafka writes it.
func idText(id kadm.TopicID) string { return cluster.TopicID(id).String() }

func counted(n int64, what string) string {
	if n == 1 {
		return "1 " + what
	}
	return fmt.Sprintf("%d %ss", n, what)
}

func (f *topicFlags) print(v any, line string) error {
	if f.json() {
		return json.NewEncoder(os.Stdout).Encode(v)
	}
	_, err := fmt.Println(line)
	return err
}

func (f *topicFlags) alter(ctx context.Context, name string) error {
	set, err := keyValues(f.configs)
	if err != nil {
		return err
	}
	if f.partitions < 0 && len(set) == 0 && len(f.delete) == 0 {
		return usagef("nothing to change: give --partitions, --config or --delete-config")
	}
	var ops []kadm.AlterConfig
	for k, v := range set {
		ops = append(ops, kadm.AlterConfig{Op: kadm.SetConfig, Name: k, Value: v})
	}
	for _, k := range f.delete {
		ops = append(ops, kadm.AlterConfig{Op: kadm.DeleteConfig, Name: k})
	}
	return f.withAdmin(ctx, func(ctx context.Context, adm *kadm.Client) error {
		if err := f.checkDeleted(ctx, adm, name); err != nil {
			return err
		}
		if len(ops) > 0 {
			resp, err := adm.AlterTopicConfigs(ctx, ops, name)
			if err != nil {
				return err
			}
			r, err := resp.On(name, nil)
			if err == nil {
				err = r.Err
			}
			if err != nil {
				return refusedConfig(name, err, r.ErrMessage)
			}
		}
		if f.partitions >= 0 {
			resp, err := adm.UpdatePartitions(ctx, int(f.partitions), name)
			if err != nil {
				return err
			}
			r, err := resp.On(name, nil)
			if err == nil {
				err = r.Err
			}
			if err != nil {
				return withMessage(name, err, r.ErrMessage)
			}
		}
		return f.print(map[string]any{"topic": name}, "altered topic "+name)
	})
}

// checkDeleted rejects --delete-config with an unknown key. Brokers accept such a
// key, so a typo would leave the intended setting in place.
func (f *topicFlags) checkDeleted(ctx context.Context, adm *kadm.Client, name string) error {
	if len(f.delete) == 0 {
		return nil
	}
	described, err := adm.DescribeTopicConfigs(ctx, name)
	if err != nil {
		return err
	}
	r, err := described.On(name, nil)
	if err == nil {
		err = r.Err
	}
	if err != nil {
		return withMessage(name, err, r.ErrMessage)
	}
	for _, key := range f.delete {
		if !slices.ContainsFunc(r.Configs, func(c kadm.Config) bool { return c.Key == key }) {
			hint := ""
			if near := config.Nearest(key, config.TopicScope); near != "" {
				hint = " (did you mean " + near + "?)"
			}
			return fmt.Errorf("%w: --delete-config %s: topics have no such key%s", kerr.InvalidConfig, key, hint)
		}
	}
	return nil
}

func (f *topicFlags) remove(ctx context.Context, name string) error {
	var id kadm.TopicID
	err := f.withAdmin(ctx, func(ctx context.Context, adm *kadm.Client) error {
		if f.wait { // check the admin listener before deleting anything
			topics, err := adm.ListTopicsWithInternal(ctx, name)
			if err != nil {
				return err
			}
			t, err := oneTopic(topics, name)
			if err == nil {
				_, err = f.status(ctx, adm, name, t.ID)
			}
			if err != nil {
				return err
			}
		}
		resp, err := adm.DeleteTopics(ctx, name)
		if err != nil {
			return err
		}
		r, err := resp.On(name, nil)
		if err == nil {
			err = r.Err
		}
		id = r.ID
		return withMessage(name, err, r.ErrMessage)
	})
	if err == nil && f.wait {
		err = f.awaitGone(ctx, idText(id))
	}
	if err != nil {
		return err
	}
	return f.print(map[string]any{"topic": name, "deleted": true}, "deleted topic "+name)
}

// awaitGone polls until the tier holds no object of a deleted topic.
func (f *topicFlags) awaitGone(ctx context.Context, id string) error {
	defer f.noteIfSlow("the topic's objects to be deleted, which starts after remote.object.delete.delay.ms")()
	if !f.forever {
		var cancel context.CancelFunc
		ctx, cancel = context.WithTimeout(ctx, f.timeout)
		defer cancel()
	}
	for {
		var status struct {
			Deleting []string `json:"deleting"`
		}
		switch err := f.getJSON(ctx, "/tier/status", &status); {
		case err == nil && !slices.Contains(status.Deleting, id):
			return nil
		case err != nil && ctx.Err() == nil:
			return fmt.Errorf("the topic is deleted, but the state of its objects is unknown: %w", err)
		}
		select {
		case <-time.After(200 * time.Millisecond):
		case <-ctx.Done():
			return &serverError{errors.New("the topic is deleted, but its objects are not yet; the broker deletes them after remote.object.delete.delay.ms")}
		}
	}
}

// partitionStatus is one partition in the admin listener's /topics/status.
type partitionStatus struct {
	Partition        int32  `json:"partition"`
	Leader           int32  `json:"leader"`
	LeaderEpoch      int32  `json:"leaderEpoch"`
	LogStartOffset   int64  `json:"logStartOffset"`
	LocalStartOffset int64  `json:"localStartOffset"`
	RemoteEndOffset  int64  `json:"remoteEndOffset"`
	HighWatermark    int64  `json:"highWatermark"`
	LogEndOffset     int64  `json:"logEndOffset"`
	LocalBytes       int64  `json:"localBytes"`
	RemoteBytes      int64  `json:"remoteBytes"`
	Seals            string `json:"activeSegmentSeals"`
	NextRetention    string `json:"nextRetention"`
	// Compaction and DirtyRatio are there for compacted topics.
	Compaction string   `json:"compaction,omitempty"`
	DirtyRatio *float64 `json:"dirtyRatio,omitempty"`
	Offline    string   `json:"offline,omitempty"` // the reason, if the partition is offline
}

type topicStatus struct {
	Topic      string            `json:"topic"`
	ID         string            `json:"id"`
	Tiered     bool              `json:"tiered"`
	Retention  []configSource    `json:"retention"`
	Partitions []partitionStatus `json:"partitions"`
}

type configSource struct {
	Key    string `json:"key"`
	Value  string `json:"value"`
	Source string `json:"source"`
}

func (f *topicFlags) describe(ctx context.Context, name string) error {
	return f.withAdmin(ctx, func(ctx context.Context, adm *kadm.Client) error {
		topics, err := adm.ListTopicsWithInternal(ctx, name)
		if err != nil {
			return err
		}
		t, err := oneTopic(topics, name)
		if err != nil {
			return err
		}
		status, err := f.status(ctx, adm, name, t.ID)
		if err != nil {
			return err
		}
		if f.json() {
			return json.NewEncoder(os.Stdout).Encode(status)
		}
		return printTopic(status)
	})
}

// oneTopic returns the named topic or its error.
func oneTopic(topics kadm.TopicDetails, name string) (kadm.TopicDetail, error) {
	t, ok := topics[name]
	if !ok {
		return t, topicError(name, kerr.UnknownTopicOrPartition)
	}
	return t, topicError(name, t.Err)
}

// topicError adds the topic's name to its error.
func topicError(name string, err error) error {
	switch {
	case err == nil:
		return nil
	case errors.Is(err, kerr.UnknownTopicOrPartition):
		return &kafkaError{kafka: kerr.UnknownTopicOrPartition, sentence: fmt.Sprintf("there is no topic %s; `strandline topic list` lists the topics", shown(name))}
	}
	return fmt.Errorf("topic %s: %w", shown(name), err)
}

// status reads a topic from the admin listener. Comparing topic ids detects the
// wrong cluster even if an older broker sends no cluster id.
func (f *topicFlags) status(ctx context.Context, adm *kadm.Client, name string, id kadm.TopicID) (s topicStatus, err error) {
	if err := f.findAdmin(ctx, adm); err != nil {
		return s, err
	}
	err = f.getJSON(ctx, "/topics/status?topic="+url.QueryEscape(name), &s)
	if err != nil && !errors.Is(err, kerr.UnknownTopicOrPartition) {
		return s, err
	}
	if err != nil || s.ID != idText(id) {
		return s, &serverError{fmt.Errorf("the admin listener %s does not know the topic %s of %s: --admin must name a broker of the same cluster", f.admin, name, f.bootstrap)}
	}
	return s, nil
}

func printTopic(s topicStatus) error {
	w := tabwriter.NewWriter(os.Stdout, 0, 4, 2, ' ', 0)
	fmt.Fprintf(w, "topic\t%s\nid\t%s\ntiered\t%t\n", s.Topic, s.ID, s.Tiered)
	for _, r := range s.Retention {
		value, meaning := settingText(r.Key, r.Value)
		fmt.Fprintf(w, "%s\t%s\t(%s)\t%s\n", r.Key, value, r.Source, meaning)
	}
	fmt.Fprintln(w, "\npartition\tleader\tlog start\tlocal start\tremote end\thigh watermark\tlocal size\tremote size")
	sort.Slice(s.Partitions, func(i, j int) bool { return s.Partitions[i].Partition < s.Partitions[j].Partition })
	for _, p := range s.Partitions {
		fmt.Fprintf(w, "%d\t%d\t%d\t%d\t%d\t%d\t%s\t%s\n", p.Partition, p.Leader, p.LogStartOffset, p.LocalStartOffset, p.RemoteEndOffset, p.HighWatermark, sizeText(p.LocalBytes), sizeText(p.RemoteBytes))
	}
	fmt.Fprintln(w)
	for _, p := range s.Partitions {
		if p.Offline != "" {
			fmt.Fprintf(w, "partition %d\toffline: %s\n", p.Partition, p.Offline)
			continue
		}
		fmt.Fprintf(w, "partition %d\tactive segment seals: %s\n\tnext retention pass: %s\n", p.Partition, p.Seals, p.NextRetention)
		if p.Compaction != "" {
			fmt.Fprintf(w, "\tcompaction: %s\n", p.Compaction)
		}
	}
	return w.Flush()
}
