package search

import (
	"slices"
	"strings"
	"unicode/utf8"

	"strandline/internal/keyhash"
)

// KeyProbe returns what to ask the key index for a search of whole keys. The probe covers each key that matches one of
// the texts, and each key at which the search would stop. It must follow every change of those rules.
func KeyProbe(texts []string) (probe keyhash.Probe) {
	add := func(key []byte) {
		hash, _ := keyhash.Of(key)
		probe.Hashes = append(probe.Hashes, hash)
	}
	for _, text := range texts {
		add([]byte(text))
		if spelled := parseHex(text); spelled != nil {
			add(spelled)
		}
		switch {
		case keyhash.IsHex([]byte(text)): // the text names bytes, so the search stops at no binary key
			probe.Classes |= keyhash.Encoded
		case strings.Contains(text, `\`) || !utf8.ValidString(text):
			probe.Classes |= keyhash.Binary | keyhash.Escapable
		case keyhash.StartsAsJSON([]byte(text)):
			probe.Classes |= keyhash.Binary | keyhash.Encoded
		default:
			probe.Classes |= keyhash.Binary
		}
	}
	slices.Sort(probe.Hashes)
	probe.Hashes = slices.Compact(probe.Hashes)
	return probe
}
