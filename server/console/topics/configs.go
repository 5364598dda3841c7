package topics

import (
	"cmp"
	"errors"
	"net/http"
	"net/url"
	"slices"
	"strconv"
	"strings"
	"sync"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"

	"strandline/admin/output"
	"strandline/admin/report"
	"strandline/admin/topic"
	"strandline/admin/usage"
	"strandline/metadata/config"
	"strandline/server/console/page"
	"strandline/server/console/visit"
)

// The config form has an input for each key, and a second field with the override that was originally shown. Comparing
// the two applies only the user's edits, and preserves concurrent changes by others.
const (
	newValueFieldPrefix      = "value."
	originalValueFieldPrefix = "shown."
)

type configRow struct {
	Key, Value, Meaning, Doc string
	Source, From             string // From is the broker config key from which the value is inherited
	Own                      bool   // set on the topic
	Section                  int    // an index of configSections
}

// configSections lists the sections of the config page in order. A config goes in the first section whose takes returns
// true.
var configSections = []struct {
	Title string
	takes func(configRow) bool
}{
	{"Set on this topic", func(c configRow) bool { return c.Own }},
	{"Retention", configKeyMatcher("retention.ms", "retention.bytes", config.ProtectionKey)},
	{
		"Compaction", configKeyMatcher("cleanup.policy", "delete.retention.ms", "min.compaction.lag.ms",
			"max.compaction.lag.ms", "min.cleanable.dirty.ratio"),
	},
	{"Tier", func(c configRow) bool {
		return strings.HasPrefix(c.Key, "remote.") || strings.HasPrefix(c.Key, "local.") || c.Key == "write.path"
	}},
	{"Set on the brokers", func(c configRow) bool { return c.From != "" }},
	{"Other", func(configRow) bool { return true }},
}

func configKeyMatcher(keys ...string) func(configRow) bool {
	return func(c configRow) bool { return slices.Contains(keys, c.Key) }
}

func (c configRow) Title() string { return configSections[c.Section].Title }

// FixedFor reports whether clients cannot change the config, because the topic is a mirror topic or an attached one.
func (c configRow) FixedFor(t report.TopicTraits) bool {
	switch {
	case t.Mirror != "":
		return config.IsMirroredKey(c.Key) || config.IsMirrorStateKey(c.Key)
	case t.Attached == config.NotAttached:
		return false
	}
	ofTier := slices.Contains([]string{
		"remote.storage.enable", "remote.log.delete.on.disable", config.WritePathKey,
	}, c.Key)
	return ofTier || config.IsAttachStateKey(c.Key) || (t.ReadOnly && config.IsMirroredKey(c.Key))
}

// HasNoEffectOn reports whether the config does nothing, because the topic is attached.
func (c configRow) HasNoEffectOn(t report.TopicTraits) bool {
	return topic.HasNoEffect(c.Key, t.Attached)
}

var configListing = page.TableSpec[configRow]{
	Noun:    "config",
	PerPage: 1000,
	Text:    func(c configRow) string { return c.Key + " " + c.Title() },
}

func configRows(settings topic.Settings) (rows []configRow) {
	for _, c := range settings {
		source := config.Source(c.Source)
		key, _ := config.TopicKey(c.Key)
		row := configRow{
			Key:     c.Key,
			Value:   c.MaybeValue(),
			Meaning: valueWithUnits(c.Key, c.MaybeValue()),
			Doc:     key.Doc,
			Source:  source.Description(),
			Own:     source == config.SourceTopic,
		}
		if key.Effect == config.Ignored {
			row.Doc = "No effect: " + key.Reason + "."
		}
		if !row.Own && source != config.SourceDefault && len(c.Synonyms) > 0 {
			row.From = c.Synonyms[0].Key
		}
		for !configSections[row.Section].takes(row) {
			row.Section++
		}
		rows = append(rows, row)
	}
	slices.SortStableFunc(rows, page.CompareBy(func(c configRow) int { return c.Section }))
	return rows
}

// valueWithUnits returns a config value in readable units, or "" if it has none.
func valueWithUnits(key, value string) string {
	printed, text := output.SettingText(key, value)
	if printed != value {
		return printed
	}
	return text
}

// readTopic reads a topic's settings and its number of partitions.
func readTopic(r *http.Request, name string) (settings topic.Settings, partitions int, settingsErr, topicErr error) {
	var detail kadm.TopicDetail
	var parts sync.WaitGroup
	parts.Go(func() { detail, topicErr = visit.Client(r).FindTopic(r.Context(), name) })
	settings, settingsErr = topic.ReadSettings(r.Context(), visit.Client(r), name)
	parts.Wait()
	return settings, len(detail.Partitions), settingsErr, topicErr
}

func serveConfigs(w http.ResponseWriter, r *http.Request, h heading) {
	h.Tab = "configs"
	settings, partitions, err, topicErr := readTopic(r, h.Name)
	if topicErr != nil {
		page.RenderError(w, r, page.Topics, topicErr)
		return
	}
	render(w, r, "configs.html", h.Name, err, struct {
		heading
		Table      page.Table[configRow]
		Partitions int
		Err        error
	}{h, page.BuildTable(r, configRows(settings), configListing), partitions, err})
}

// parseChange converts the submitted config form to a topic.Change. Clearing a field removes the topic's override of
// that key.
func parseChange(form url.Values) (change topic.Change, err error) {
	for field := range form {
		key, ok := strings.CutPrefix(field, newValueFieldPrefix)
		switch value := strings.TrimSpace(form.Get(field)); {
		case !ok, value == form.Get(originalValueFieldPrefix+key):
		case value == "":
			change.Reset = append(change.Reset, key)
		default:
			if value, err = usage.ConfigValue(key, value); err != nil {
				return change, err
			}
			change.Set = append(change.Set, key+"="+value)
		}
	}
	slices.Sort(change.Set)
	slices.Sort(change.Reset)
	n, err := parseCount(form, "partitions", 32)
	change.Partitions = int32(n)
	if form.Get("partitions") == form.Get("shown-partitions") {
		change.Partitions = -1
	}
	return change, err
}

// parseCount reads a form field as a positive integer of the given bit size. An empty field gives -1.
func parseCount(form url.Values, field string, bitSize int) (int64, error) {
	text := strings.TrimSpace(form.Get(field))
	if text == "" {
		return -1, nil
	}
	n, err := strconv.ParseInt(text, 10, bitSize)
	if err != nil || n < 1 {
		return -1, usage.Errorf("%s %s: want a number from 1 to %d", field, output.SafeName(text), int64(1)<<(bitSize-1)-1)
	}
	return n, nil
}

// configEdit is one changed setting, as shown for review before it is applied.
type configEdit struct{ Key, Before, After string }

func configEditsForReview(settings topic.Settings, partitions int, change topic.Change) (edits []configEdit) {
	if change.Partitions >= 0 {
		edits = append(edits, configEdit{"partitions", strconv.Itoa(partitions), strconv.Itoa(int(change.Partitions))})
	}
	text := func(key, value string) string {
		if m := valueWithUnits(key, value); m != "" {
			return value + " (" + m + ")"
		}
		return value
	}
	before, inherited := map[string]string{}, settings.InheritedValues()
	for _, c := range settings {
		before[c.Key] = text(c.Key, c.MaybeValue())
	}
	for _, pair := range change.Set {
		key, value, _ := strings.Cut(pair, "=")
		edits = append(edits, configEdit{key, before[key], text(key, value)})
	}
	for _, key := range change.Reset {
		after := "the default"
		if value := inherited[key]; value != "" {
			after += ", " + text(key, value)
		}
		edits = append(edits, configEdit{key, before[key], after})
	}
	return edits
}

// serveAlter shows a change for review, and applies it on POST.
func serveAlter(w http.ResponseWriter, r *http.Request, h heading) {
	form, formErr := formOf(r)
	change, changeErr := parseChange(form)
	settings, partitions, settingsErr, topicErr := readTopic(r, h.Name)
	if err := cmp.Or(formErr, changeErr, topicErr, settingsErr); err != nil {
		page.RenderError(w, r, page.Topics, err)
		return
	}
	flags := slices.Concat(repeatFlag("--config", change.Set), repeatFlag("--delete-config", change.Reset))
	if change.Partitions >= 0 {
		flags = append(flags, "--partitions", strconv.Itoa(int(change.Partitions)))
	}
	a := actionForm{
		heading: h,
		Command: topicCommand(r, "alter", h.Name, flags...),
		Losses:  settings.Losses(h.Name, change),
	}
	if r.Method != http.MethodPost && len(a.Losses) > 0 {
		a.Losses = append(a.Losses, topic.PausedUploadWarnings(r.Context(), actionClient(r), h.Name)...)
	}
	edits := configEditsForReview(settings, partitions, change)
	if r.Method != http.MethodPost && h.Traits.Protected && len(edits) > 0 {
		a.Err = policyRefusal(r, h.Name, change)
	}
	var groupWarnings []string
	if r.Method != http.MethodPost {
		groupWarnings = topic.GroupWarnings(r.Context(), actionClient(r), h.Name, change)
	}
	if len(edits) > 0 {
		a.run(r, func() error { return topic.Alter(r.Context(), actionClient(r), h.Name, change) })
	}
	form.Del(confirmField)
	form.Del("name")
	render(w, r, "alter.html", "Change "+h.Name, a.Err, struct {
		actionForm
		Edits         []configEdit
		Form          url.Values
		Grows         bool
		GroupWarnings []string
		Refused       bool
	}{a, edits, form, change.Partitions >= 0, groupWarnings, errors.Is(a.Err, kerr.PolicyViolation)})
}

// policyRefusal returns the error of a change that deletion.protection forbids, so that nobody confirms it in vain.
// Other errors wait for the change itself, because a user without the right to alter may still review it.
func policyRefusal(r *http.Request, name string, change topic.Change) error {
	if err := topic.ValidateConfigs(r.Context(), visit.Client(r), name, change); errors.Is(err, kerr.PolicyViolation) {
		return err
	}
	return nil
}
