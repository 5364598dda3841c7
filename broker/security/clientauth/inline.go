package clientauth

import (
	"fmt"
	"maps"
	"slices"
	"strings"
)

// RegistryPrefix begins the keys that configure the client of a schema registry.
const RegistryPrefix = "schema.registry."

// Inline returns equivalent settings that name no file, for use on another machine. The stores for
// brokers, for the schema registry and for the token endpoint become unencrypted PEM.
func Inline(given map[string]string) (map[string]string, error) {
	values := maps.Clone(given)
	for _, prefix := range []string{"", RegistryPrefix} {
		if err := inlineStores(values, prefix); err != nil {
			return nil, err
		}
	}
	module, err := LoginModule(values)
	if err != nil || fileKey(module.Options) == "" {
		return values, err
	}
	if err := inlineStores(module.Options, ""); err != nil {
		return nil, fmt.Errorf("sasl.jaas.config: %w", err)
	}
	escape := strings.NewReplacer(`\`, `\\`, `"`, `\"`, "\n", `\n`).Replace
	line := module.Class + " required"
	for _, name := range slices.Sorted(maps.Keys(module.Options)) {
		line += fmt.Sprintf(` "%s"="%s"`, escape(name), escape(module.Options[name]))
	}
	values["sasl.jaas.config"] = line + ";"
	return values, nil
}

// inlineStores rewrites the keys that begin with prefix and "ssl.".
func inlineStores(values map[string]string, prefix string) error {
	own := map[string]string{}
	for key, value := range values {
		if strings.HasPrefix(key, prefix+"ssl.") {
			own[strings.TrimPrefix(key, prefix)] = value
			delete(values, key)
		}
	}
	own, err := ToJavaKeyNames(own)
	if err != nil {
		return err
	}
	stores, err := OpenKeyStore(own)
	if err != nil {
		return err
	}
	inline, err := stores.InlineSettings()
	maps.Copy(own, inline)
	for key, value := range own {
		if !slices.Contains([]string{".location", ".password", ".type"}, key[strings.LastIndexByte(key, '.'):]) {
			values[prefix+key] = value
		}
	}
	return err
}

// CheckInline refuses settings that name a file. A broker calls it before it parses settings
// that came over the network, whose sender could otherwise log in with the broker's own keys.
func CheckInline(values map[string]string) error {
	module, err := LoginModule(values)
	for _, settings := range []map[string]string{values, module.Options} {
		if key := fileKey(settings); key != "" {
			return fmt.Errorf("%.100q names a file, which brokers do not open for a client; give the store as PEM", key)
		}
	}
	return err
}

// fileKey returns a key that names a file, or "".
func fileKey(values map[string]string) string {
	for key := range values {
		if strings.HasSuffix(key, ".location") {
			return key
		}
	}
	return ""
}
