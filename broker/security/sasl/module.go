package sasl

import (
	"fmt"
	"maps"
	"slices"
	"strings"

	"strandline/internal/jaas"
	"strandline/internal/textfile"
	"strandline/metadata/config"
)

const (
	plainModule = "org.apache.kafka.common.security.plain.PlainLoginModule"
	scramModule = "org.apache.kafka.common.security.scram.ScramLoginModule"
	oauthModule = "org.apache.kafka.common.security.oauthbearer.OAuthBearerLoginModule"
)

// loginModuleByMechanism names the login module of each mechanism.
var loginModuleByMechanism = map[string]string{
	config.Plain:       plainModule,
	config.SCRAM256:    scramModule,
	config.SCRAM512:    scramModule,
	config.OAuthBearer: oauthModule,
}

// loginModule finds a mechanism's JAAS options: in its sasl.jaas.config, or else in the
// JAAS file. The options are empty if neither has any.
func loginModule(file, listener, name string, m config.SASLMechanism) (jaas.Module, error) {
	var modules []jaas.Module
	var err error
	source := m.JAASKey
	if m.JAAS != "" {
		modules, err = jaas.Parse(m.JAAS)
	} else if file != "" {
		source = file
		modules, err = readJAASServerSection(file, listener)
	}
	if err != nil {
		return jaas.Module{}, fmt.Errorf("%s: %w", source, err)
	}
	found := jaas.Module{Class: loginModuleByMechanism[name], Options: map[string]string{}}
	for _, each := range slices.Backward(modules) { // the first value of an option wins
		switch {
		case each.Class == found.Class || (m.JAAS != "" && isKafkaLoginModule(each.Class)):
			maps.Copy(found.Options, each.Options)
		case !isKafkaLoginModule(each.Class):
			return jaas.Module{}, fmt.Errorf("%s: the login module %s cannot run here, and Kerberos is not supported: use %s",
				source, each.Class, found.Class)
		}
	}
	return found, nil
}

func isKafkaLoginModule(class string) bool {
	return class == plainModule || class == scramModule || class == oauthModule
}

func readJAASServerSection(file, listener string) ([]jaas.Module, error) {
	text, err := textfile.Read(file)
	if err != nil {
		return nil, err
	}
	sections, err := jaas.ParseFile(text)
	if own, ok := sections[strings.ToLower(listener)+".KafkaServer"]; ok {
		return own, nil
	}
	return sections["KafkaServer"], err
}
