package cluster

import (
	"context"
	"fmt"
	"slices"
	"time"

	"github.com/spf13/cobra"
	"github.com/twmb/franz-go/pkg/kadm"

	"strandline/admin/output"
	"strandline/admin/topic"
	"strandline/metadata/config"
)

// describeWait bounds the wait for the brokers' present values, so that a silent broker does not stop a change.
const describeWait = 3 * time.Second

// configPreview is what the brokers' present values say about a change.
type configPreview struct {
	shortening topic.Shortening
	// overrides are the brokers' own values that win over the cluster's new ones.
	overrides []setting
	// unread are the running brokers that did not tell their values.
	unread []int32
}

// preview changes nothing. It fails if the brokers would refuse a change that shortens retention.
func (f *configFlags) preview(cmd *cobra.Command, changes []kadm.AlterConfig) (p configPreview, _ error) {
	err := f.WithAdmin(cmd.Context(), func(ctx context.Context, adm *kadm.Client) error {
		changed, err := f.brokers(ctx, cmd, adm)
		if err != nil {
			return err
		}
		// The other brokers' values count for one broker too, because the longest limit applies.
		meta, err := adm.BrokerMetadata(ctx)
		if err != nil {
			return err
		}
		described, unread := describeWithin(ctx, adm, meta.Brokers.NodeIDs(), min(describeWait, f.Timeout/2))
		only := ""
		if cmd.Flags().Changed("node") {
			only = fmt.Sprint(f.node)
		}
		p = previewOf(described, changes, only)
		p.unread = slices.DeleteFunc(unread, func(id int32) bool { return !slices.Contains(changed, id) })
		return nil
	})
	if err != nil || len(p.shortening.Losses) == 0 {
		return p, err
	}
	p.shortening.AddPausedUploads(cmd.Context(), f.Flags, min(describeWait, f.Timeout/2))
	return p, f.WithAdmin(cmd.Context(), func(ctx context.Context, adm *kadm.Client) error {
		return f.send(ctx, cmd, adm, adm.ValidateAlterBrokerConfigs, changes)
	})
}

// describeWithin returns the configs of the brokers that answer in time. It leaves the other requests to end with the
// client, because kgo ignores a context during its handshake.
func describeWithin(
	ctx context.Context, adm *kadm.Client, brokers []int32, wait time.Duration,
) (described kadm.ResourceConfigs, unread []int32) {
	ctx, cancel := context.WithTimeout(ctx, wait)
	defer cancel()
	answers := make(chan kadm.ResourceConfigs, len(brokers))
	for _, id := range brokers {
		go func() {
			answer, _ := adm.DescribeBrokerConfigs(ctx, id) // after an error, the broker counts as unread
			answers <- answer
		}()
	}
	var all kadm.ResourceConfigs
	for range brokers {
		select {
		case answer := <-answers:
			all = append(all, answer...)
		case <-ctx.Done():
		}
	}
	for _, id := range brokers {
		if answer, err := all.On(fmt.Sprint(id), nil); err == nil && answer.Err == nil {
			described = append(described, answer)
		} else {
			unread = append(unread, id)
		}
	}
	return described, unread
}

// previewOf previews changes of the broker with the name only, or of the cluster if that is "".
func previewOf(brokers kadm.ResourceConfigs, changes []kadm.AlterConfig, only string) (p configPreview) {
	p.shortening.AddDefaults(brokers, changes, only)
	for _, s := range mergeSettings(brokers) {
		sets := func(change kadm.AlterConfig) bool { return change.Op == kadm.SetConfig && change.Name == s.Key }
		if only == "" && s.Source == sourceNames[config.SourceDynamicBroker] && slices.ContainsFunc(changes, sets) {
			p.overrides = append(p.overrides, s)
		}
	}
	return p
}

// warnings names the brokers on which an accepted change has no effect, or an unknown one.
func (p *configPreview) warnings() (lines []string) {
	for _, s := range p.overrides {
		own := s.Key
		if s.Value != nil {
			own += "=" + *s.Value
			if _, meaning := output.SettingText(s.Key, *s.Value); meaning != "" {
				own += " (" + meaning + ")"
			}
		}
		for _, node := range s.Nodes {
			lines = append(lines, fmt.Sprintf(
				"broker %d keeps its own %s; `strandline cluster config unset %s --node %[1]d` removes it", node, own, s.Key))
		}
	}
	for _, node := range p.unread {
		lines = append(lines, fmt.Sprintf(
			"broker %d did not tell its values, so the effect there is unknown; see `strandline cluster config list`", node))
	}
	return lines
}
