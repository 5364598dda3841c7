package config

import (
	"cmp"
	"slices"
	"strings"
)

const (
	pluginKeyPrefix = "rsm.config."
	pluginClassKey  = "remote.log.storage.manager.class.name"
)

// withPluginWarning handles a configuration that has the keys of a Kafka tiered storage plug-in, but names no store.
// It replaces the warnings about those keys with one that says what to set.
func withPluginWarning(warnings []Warning, props map[string]string, store Store) []Warning {
	namesPlugin := func(w Warning) bool { return w.Key == pluginClassKey || strings.HasPrefix(w.Key, pluginKeyPrefix) }
	if store.Explicit || !slices.ContainsFunc(warnings, namesPlugin) {
		return warnings
	}
	warnings = slices.DeleteFunc(warnings, func(w Warning) bool { return isPluginKey(w.Key) })
	return append(warnings, Warning{
		Key: "remote.store.url",
		Text: "the keys of Kafka's tiered storage plug-in have no effect, so tiered topics go to " + store.URL +
			", which is no backup; set " + strings.Join(storeSettingsForPlugin(props), " ") +
			" and any credentials; if that folder has records already, first copy them with `strandline tier move`",
	})
}

func isPluginKey(key string) bool {
	prefixes := []string{pluginKeyPrefix, "rlmm.config.", "remote.log.storage.", "remote.log.metadata."}
	return slices.ContainsFunc(prefixes, func(prefix string) bool { return strings.HasPrefix(key, prefix) })
}

// storeSettingsForPlugin translates the location in the keys of Aiven's plug-in. It leaves out all secrets.
func storeSettingsForPlugin(props map[string]string) []string {
	value := func(key string) string { return strings.TrimSpace(props[pluginKeyPrefix+"storage."+key]) }
	root := "s3://" + cmp.Or(value("s3.bucket.name"), "BUCKET")
	switch {
	case value("gcs.bucket.name") != "":
		root = "gs://" + value("gcs.bucket.name")
	case value("azure.container.name") != "":
		root = "azblob://" + cmp.Or(value("azure.account.name"), "ACCOUNT") + "/" + value("azure.container.name")
	case strings.HasPrefix(value("root"), "/"):
		root = FileURL(strings.TrimRight(value("root"), "/"))
	}
	settings := []string{"remote.store.url=" + root + "/strandline"} // apart from the plug-in's objects
	for _, s := range []struct{ key, value string }{
		{"endpoint", RedactURL(cmp.Or(value("s3.endpoint.url"), value("gcs.endpoint.url"), value("azure.endpoint.url")))},
		{"region", value("s3.region")},
		{"path.style", value("s3.path.style.access.enabled")},
	} {
		if s.value != "" {
			settings = append(settings, "remote.store."+s.key+"="+s.value)
		}
	}
	return settings
}
