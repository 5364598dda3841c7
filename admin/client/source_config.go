package client

import (
	"fmt"
	"maps"
	"os"
	"slices"
	"strings"

	"strandline/admin/configfile"
	"strandline/admin/output"
	"strandline/admin/usage"
	"strandline/broker/security/clientauth"
)

// readProperties reads a file of client settings, and expands its placeholders.
func readProperties(file string) (map[string]string, error) {
	settings, _, err := configfile.ReadClientProperties(file)
	if err == nil {
		err = configfile.ExpandPlaceholders(settings, os.Environ())
	}
	if err != nil {
		return nil, usage.Errorf("%s: %w", output.ShellQuote(file), err)
	}
	return settings, nil
}

// ReadSourceConfig reads the settings with which brokers log in at a mirror's source and its schema registry.
// The result has only security settings, and names no file.
func (fl *Flags) ReadSourceConfig(file string) (map[string]string, error) {
	values, err := readProperties(file)
	if err != nil {
		return nil, err
	}
	invalid := func(err error) error { return usage.Errorf("--source-config %s: %w", output.ShellQuote(file), err) }
	unknown := &Flags{Stderr: fl.Stderr, bootstrapFrom: fromFlag, fileOf: map[string]string{}}
	kept := map[string]string{}
	for _, key := range slices.Sorted(maps.Keys(values)) {
		switch {
		case registryKeyPattern.MatchString(key) && key != registryPrefix+"url":
			kept[key] = values[key]
		case isUnusedKey(key, values), keySetters[key] != nil, key == "admin.token", key == "config.providers":
		case !slices.Contains(securityKeys, key):
			unknown.fileOf[key] = file
			if err := unknown.reportUnknownKey(key, values[key]); err != nil {
				return nil, invalid(err)
			}
		case values["security.protocol"] == "":
			return nil, invalid(missingProtocolError(key))
		default:
			kept[key] = values[key]
		}
	}
	if kept, err = clientauth.Inline(kept); err == nil {
		_, err = clientauth.Parse(kept)
	}
	if err != nil {
		return nil, invalid(err)
	}
	return kept, nil
}

func missingProtocolError(key string) error {
	return fmt.Errorf("%s is set, but security.protocol is not; add one of %s",
		key, strings.Join(clientauth.Protocols, ", "))
}
