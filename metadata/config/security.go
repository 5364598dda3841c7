package config

import "strings"

// unusedSecurityKey returns why Kafka would not use a security key either, or ""
// if ignoring the key could be unsafe. Container images and templates set such keys
// whether or not security is on.
//
// A key counts as unused only if listeners is set, because otherwise the secure
// listener may have been forgotten. The caller refuses listeners that are not PLAINTEXT.
func unusedSecurityKey(k Key, value string, props map[string]string) string {
	name := k.Name
	if strings.HasPrefix(name, listenerPrefix) {
		name = k.Synonyms[len(k.Synonyms)-1]
	}
	switch {
	case props["listeners"] == "", name == "ssl.client.auth" && strings.EqualFold(value, "required"):
		return ""
	case strings.HasPrefix(name, "ssl."), strings.HasPrefix(name, "sasl."):
		return "only PLAINTEXT listeners are served, without encryption or authentication"
	}
	return ""
}
