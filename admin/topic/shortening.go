package topic

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"

	"strandline/admin/client"
	"strandline/admin/output"
	"strandline/admin/report"
	"strandline/internal/chans"
	"strandline/internal/cluster"
	"strandline/internal/hold"
	"strandline/metadata/config"
)

// cancelWait is the time that a person at a terminal gets to cancel a Shortening.
const cancelWait = 10 * time.Second

// YesFlagHelp describes the flag that skips cancelWait.
const YesFlagHelp = "do not wait ten seconds on a terminal before a change that can lose records"

const (
	policyKey = "cleanup.policy"
	tierKey   = "remote.storage.enable"
)

var errCancelled = errors.New("cancelled; nothing was changed")

var pausedUploadsWarning = "Uploads to the object store are paused; " +
	"first mend the cause, which `strandline tier status` names. " +
	hold.Sentences(hold.TieredDeletionWarning)

// Shortening describes a change of configs that discards records. It is empty for any other change.
type Shortening struct {
	// Values has the old and new value of each key in words, and Losses the console's warnings.
	Values, Losses []string
	// Kept says how long the object store keeps the discarded records, if it does.
	Kept string
	// Before has the topic's configs, if PreviewShortening has read them.
	Before Settings
}

// PreviewShortening describes what a change of a topic's configs discards. If the broker would refuse such a change,
// it returns the refusal.
func PreviewShortening(ctx context.Context, c *client.Flags, name string, change Change) (Shortening, error) {
	if !slices.ContainsFunc(slices.Concat(change.Set, change.Reset), decidesRetention) {
		return Shortening{}, nil
	}
	if _, err := parseKeyValuePairs(change.Set); err != nil {
		return Shortening{}, err
	}
	var s Shortening
	switch settings, err := ReadSettings(ctx, c, name); {
	case client.IsAuthorizationError(err):
		s.Losses = []string{"Retention may get shorter: comparing the values needs DescribeConfigs on the topic."}
	case errors.Is(err, kerr.UnknownTopicOrPartition): // a broker may lag, so the validation decides
		s.Losses = []string{"Retention may get shorter: the broker does not know the topic's values yet."}
	case err != nil:
		return s, err
	default:
		s = settings.shortening(change)
		s.Before = settings
		if undo, discards := settings.PreviewUndo(ctx, c, name, change); discards {
			s.addUndo(undo)
		}
	}
	if len(s.Losses) == 0 {
		return s, nil
	}
	if err := ValidateConfigs(ctx, c, name, change); err != nil {
		return s, err
	}
	s.Losses = append(s.Losses, PausedUploadWarnings(ctx, c, name)...)
	return s, nil
}

// PausedUploadWarnings returns what to add to Settings.Losses while a topic's uploads are paused. It returns nothing
// if the broker does not say.
func PausedUploadWarnings(ctx context.Context, c *client.Flags, name string) (warnings []string) {
	_ = c.WithConn(ctx, func(ctx context.Context, conn *client.Connection) error { // the change reports a failure
		undo := askUndo(ctx, conn, previewQuery(name))
		if !undo.UploadsPaused {
			return nil
		}
		warnings = []string{pausedUploadsWarning}
		if risk := atRiskInTopic(ctx, conn, name, undo.UploadedEnds); risk.text != "" {
			warnings = append(
				warnings,
				"These records are not uploaded, and cannot return if they are deleted: "+risk.text+".",
			)
		}
		return nil
	})
	return warnings
}

// AddPausedUploads adds a warning if uploads are paused anywhere in the cluster. It adds nothing if no broker says so
// within wait.
func (s *Shortening) AddPausedUploads(ctx context.Context, c *client.Flags, wait time.Duration) {
	ctx, cancel := context.WithTimeout(ctx, wait)
	defer cancel()
	var tier report.Tier
	if c.GetJSON(ctx, report.TierPath, &tier) == nil && tier.Holds.Stop(hold.Uploads) {
		s.Losses = append(s.Losses, pausedUploadsWarning)
	}
}

// decidesRetention takes KEY or KEY=VALUE.
func decidesRetention(setting string) bool {
	key, _, _ := strings.Cut(setting, "=")
	return key == tierKey || slices.Contains(config.RetentionKeys, key)
}

func (s Settings) shortening(change Change) (out Shortening) {
	if after, valid := s.layersAfter(change); valid {
		out.add(s.layers(), after)
	}
	return out
}

// AddDefaults adds what topics lose that inherit from brokers with these configs. The changes apply to the broker with
// the name only, or to the cluster if that is "".
func (s *Shortening) AddDefaults(brokers kadm.ResourceConfigs, changes []kadm.AlterConfig, only string) {
	var before, after []config.Layers
	for _, broker := range brokers {
		l := Settings(broker.Configs).layers()
		switch only {
		case "":
			applyChanges(l.Cluster, changes)
		case broker.Name:
			applyChanges(l.Broker, changes)
		}
		before = append(before, Settings(broker.Configs).layers())
		after = append(after, l)
	}
	before, after = withLongestLimits(before), withLongestLimits(after)
	for i := range brokers {
		s.add(before[i], after[i])
		// A topic with a policy of its own inherits limits that the default policy ignores.
		before[i].Topic[policyKey] = "compact,delete"
		after[i].Topic[policyKey] = "compact,delete"
		s.add(before[i], after[i])
	}
}

func applyChanges(values map[string]string, changes []kadm.AlterConfig) {
	for _, change := range changes {
		if change.Op == kadm.SetConfig {
			values[change.Name] = *change.Value
		} else {
			delete(values, change.Name)
		}
	}
}

// withLongestLimits returns each broker's layers as they apply beside the others'. The limit of size stays each
// broker's own, as it does for topics that do not upload.
func withLongestLimits(brokers []config.Layers) (applied []config.Layers) {
	limits := config.Limits{}
	for i, l := range brokers {
		limits.Add(cluster.BrokerID(i), l, config.DeletingKeys...)
	}
	for i, l := range brokers {
		raised := limits.RaisedDefaults(cluster.BrokerID(i), l).WithoutPolicy()
		delete(raised, config.SizeLimit)
		applied = append(applied, l.With(raised))
	}
	return applied
}

func (s *Shortening) add(before, after config.Layers) {
	losses := config.EffectiveRetention(before).Losses(config.EffectiveRetention(after))
	if len(losses) > 0 {
		s.Losses = appendMissing(s.Losses, losses)
		s.Values = appendMissing(s.Values, valueChanges(before, after))
	}
}

func valueChanges(before, after config.Layers) (lines []string) {
	was, now := valuesInWords(before), valuesInWords(after)
	startsDeleting := config.EffectiveTopic(after).CleanupPolicy.Delete() &&
		!config.EffectiveTopic(before).CleanupPolicy.Delete()
	for _, key := range slices.Concat(config.RetentionKeys, []string{tierKey}) {
		switch {
		case was[key] != now[key]:
			lines = append(lines, fmt.Sprintf("%s changes from %s to %s", key, was[key], now[key]))
		case startsDeleting && strings.HasPrefix(key, "retention."):
			lines = append(lines, fmt.Sprintf("%s begins to apply, and is %s", key, now[key]))
		}
	}
	return lines
}

// valuesInWords keeps the exact number beside the words, which are rounded.
func valuesInWords(l config.Layers) map[string]string {
	words := map[string]string{}
	for _, v := range config.DescribeTopic(l) {
		printed, meaning := output.SettingText(v.Name, v.Value)
		words[v.Name] = cmp.Or(printed, "none")
		if meaning != "" {
			words[v.Name] = meaning + " (" + printed + ")"
		}
	}
	return words
}

func appendMissing(list, more []string) []string {
	for _, line := range more {
		if !slices.Contains(list, line) {
			list = append(list, line)
		}
	}
	return list
}

// Announce prints s as notes about a subject such as "topic orders". If wait is set, it then leaves time to cancel,
// and fails if ctx ends meanwhile. It never reads standard input, which may belong to a script's loop.
func (s *Shortening) Announce(ctx context.Context, c *client.Flags, subject string, wait bool) error {
	for _, line := range s.Values {
		c.Notef("%s: %s", subject, line)
	}
	for _, loss := range s.Losses {
		c.Notef("warning: %s", loss)
	}
	if s.Kept != "" {
		c.Notef("%s", s.Kept)
	}
	if !wait || len(s.Losses) == 0 {
		return nil
	}
	c.Notef("the change follows in %s; Ctrl-C cancels it, and --yes skips this wait", cancelWait)
	if !chans.Sleep(ctx, cancelWait) {
		return errCancelled
	}
	return nil
}
