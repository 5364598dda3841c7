package eventtext

import (
	"cmp"
	"fmt"
	"slices"
	"strconv"
	"strings"

	"strandline/admin/output"
	"strandline/admin/report"
	"strandline/admin/units"
	"strandline/internal/event"
)

// configDeed words a change of configs or quotas by its effect, or else by what was asked for.
func configDeed(e report.Event) string {
	owner := configOwner(e)
	keys := e.ChangedKeys()
	if len(keys) == 0 {
		return askedConfigDeed(e, owner)
	}
	removed := strings.Split(e.Attrs[event.RemovedKey], ",")
	var parts []string
	for i, key := range keys {
		name := quoteUnlessWord(key)
		if i == 0 {
			name += " of " + owner
		}
		parts = append(parts, name+effectText(e, key, slices.Contains(removed, key)))
	}
	if more, err := strconv.ParseInt(e.Attrs[event.MoreKeysKey], 10, 64); err == nil {
		parts = append(parts, output.Pluralize(more, "more key"))
	}
	text := "changed " + listText(parts)
	if e.Attrs["api"] == "AlterConfigs" && e.Attrs[event.RemovedKey] != "" {
		text += ", because AlterConfigs drops the keys that it omits"
	}
	return text
}

func effectText(e report.Event, key string, removed bool) string {
	old := units.Setting(key, e.Attrs[event.OldPrefix+key])
	now := units.Setting(key, e.Attrs[event.NewPrefix+key])
	switch {
	case removed && old == event.Hidden:
		return " from a hidden value to the default"
	case removed:
		return fmt.Sprintf(" from %s to the default%s", cmp.Or(old, "an empty value"), prefixed(" of ", now))
	case now == event.Hidden:
		return " to a hidden value"
	case old == now:
		return " to " + cmp.Or(now, "an empty value") + " (in effect as before)"
	}
	return prefixed(" from ", old) + " to " + cmp.Or(now, "an empty value")
}

func askedConfigDeed(e report.Event, owner string) string {
	settings := settingsText(e.Attrs["values"])
	switch {
	case settings == "" && strings.HasPrefix(e.Attrs["item"], "topic "): // as release 0.11 wrote it
		return "switched off deletion.protection of " + owner
	case e.Attrs["api"] == "AlterConfigs":
		return "replaced all settings of " + owner + " with " + cmp.Or(settings, "the defaults")
	}
	return "changed the settings of " + owner + prefixed(": ", settings)
}

// configOwner names the resource whose configs or quotas have changed.
func configOwner(e report.Event) string {
	item := e.Attrs["item"]
	if entity, ok := strings.CutPrefix(item, "quotas of "); ok {
		return quotaOwner(entity)
	}
	var kind, name string
	_, _ = fmt.Sscanf(item, "%s %q", &kind, &name) // a broker's item always has this form
	switch {
	case e.Attrs["topic"] != "":
		return e.Attrs["topic"]
	case e.Attrs["group"] != "":
		return "group " + quoteUnlessWord(e.Attrs["group"])
	case kind == "BROKER_LOGGER":
		return "the log of broker " + name
	case name == "":
		return "the cluster"
	}
	return "broker " + name
}

// quotaOwner words an entity such as "[user=alice]". An empty name stands for the default.
//
// A name can have any character, so nothing shows where the first name of a pair ends. What follows the first type
// therefore stays as it is.
func quotaOwner(entity string) string {
	entity = strings.TrimSuffix(strings.TrimPrefix(entity, "["), "]")
	kind, rest, _ := strings.Cut(entity, "=")
	other := " client-id="
	if kind == "client-id" {
		other = " user="
	}
	if strings.HasSuffix(rest, other) {
		rest += "(default)"
	}
	if rest == "" || strings.HasPrefix(rest, other) {
		rest = "(default)" + rest
	}
	return kind + " " + rest
}

// settingsText words an attribute such as "partitions=3, retention.ms=60000, segment.ms deleted".
func settingsText(values string) string {
	parts := strings.Split(values, ", ")
	for i, part := range parts {
		key, value, found := strings.Cut(part, "=")
		count, err := strconv.ParseInt(value, 10, 64)
		switch {
		case err == nil && (key == "partitions" || key == "replicas"):
			parts[i] = output.Pluralize(count, strings.TrimSuffix(key, "s"))
		case found:
			parts[i] = key + "=" + units.Setting(key, value)
		}
	}
	return listText(parts)
}
