package client

import (
	"cmp"
	"regexp"
	"time"

	"github.com/spf13/cobra"
	"github.com/twmb/franz-go/pkg/sr"

	"strandline/admin/usage"
	"strandline/broker/security/clientauth"
	"strandline/schema/registryclient"
)

const (
	registryFlag   = "schema-registry"
	registryPrefix = clientauth.RegistryPrefix
)

// registryKeyPattern matches Confluent's client settings that take effect.
var registryKeyPattern = regexp.MustCompile(
	`^(schema\.registry\.(url|ssl\..+)|(schema\.registry\.)?(basic\.auth\.(user\.info|credentials\.source)|bearer\.auth\.(token|credentials\.source|issuer\.endpoint\.url|client\.(id|secret)|scope)))$`,
)

// AddRegistryFlag gives cmd and its subcommands the flag --schema-registry.
func (fl *Flags) AddRegistryFlag(cmd *cobra.Command) {
	cmd.PersistentFlags().StringVar(&fl.registryURL, registryFlag, "",
		"`URL` of a schema registry (default: schema.registry.url in --command-config, else the cluster's own)")
}

// Registry returns a client of the registry that --schema-registry or schema.registry.url
// names, or else of the cluster's own. It connects at its first request. Timeout bounds each request.
func (fl *Flags) Registry() (*sr.Client, error) {
	if urls := cmp.Or(fl.registryURL, fl.settings[registryPrefix+"url"]); urls != "" {
		return fl.externalRegistry(urls, fl.settings)
	}
	return fl.registryOptions().WithTransport(fl.builtinRegistryTransport(), sr.URLs("http://cluster"))
}

// RegistryAt returns a client for an additional schema registry at urls. Its login and TLS settings come only from the
// optional file, so the credentials in --command-config are never sent to that registry.
func (fl *Flags) RegistryAt(urls, file string) (*sr.Client, error) {
	if file == "" {
		return fl.externalRegistry(urls, nil)
	}
	settings, err := readProperties(file)
	if err != nil {
		return nil, err
	}
	return fl.externalRegistry(urls, settings)
}

// RegistryFromSettings returns a client of the registry that the settings name in schema.registry.url.
func RegistryFromSettings(settings map[string]string, timeout time.Duration) (*sr.Client, error) {
	return (&Flags{Timeout: timeout}).externalRegistry(settings[registryPrefix+"url"], settings)
}

func (fl *Flags) registryOptions() registryclient.Options {
	return registryclient.Options{UserAgent: "strandline/" + fl.Version, Timeout: fl.Timeout, TimeoutHint: " (--timeout)"}
}

func (fl *Flags) externalRegistry(urls string, settings map[string]string) (*sr.Client, error) {
	registry, err := fl.registryOptions().New(urls, settings)
	if err != nil {
		return nil, usage.Errorf("%w", err)
	}
	return registry, nil
}
