package configfile

import (
	"errors"
	"fmt"
	"io/fs"
	"maps"
	"path/filepath"
	"regexp"
	"slices"
	"strings"

	"strandline/internal/textfile"
	"strandline/metadata/config"
)

const (
	providersKey    = "config.providers"
	providerPackage = "org.apache.kafka.common.config.provider."
)

// placeholder is ${provider:key} or ${provider:path:key}.
var placeholder = regexp.MustCompile(`\$\{([^}]*?):(?:([^}]*?):)?([^}]*?)\}`)

// ExpandPlaceholders replaces Kafka config provider placeholders, such as ${env:NAME}, in props and removes the
// providers' own settings. An unresolvable placeholder is an error, so that its text is never used as a password.
// environ has the format of os.Environ.
func ExpandPlaceholders(props map[string]string, environ []string) error {
	providers := map[string]configProvider{}
	for name := range strings.SplitSeq(props[providersKey], ",") {
		name = strings.TrimSpace(name)
		p := configProvider{environ: environ, settings: map[string]string{}}
		for key, value := range props {
			if setting, ok := strings.CutPrefix(key, providersKey+"."+strings.ToLower(name)+"."); ok {
				p.settings[setting] = strings.TrimSpace(value)
				delete(props, key)
			}
		}
		providers[name] = p
	}
	var errs []error
	for _, key := range slices.Sorted(maps.Keys(props)) {
		props[key] = placeholder.ReplaceAllStringFunc(props[key], func(text string) string {
			m := placeholder.FindStringSubmatch(text)
			var err error
			if p, listed := providers[m[1]]; listed && m[1] != "" {
				text, err = p.get(m[2], m[3])
			} else if slices.Contains([]string{"file", "env", "dir", "directory"}, m[1]) {
				err = errors.New("config.providers does not list it")
			}
			if err != nil {
				errs = append(errs, &config.KeyError{
					Key:     key,
					Message: fmt.Sprintf("%s: the provider %s cannot fill in the value: %v", key, m[1], err),
				})
			}
			return text
		})
	}
	return errors.Join(errs...)
}

type configProvider struct {
	settings map[string]string // the provider's "class" and "param.*" keys
	environ  []string
}

func (p configProvider) get(path, key string) (string, error) {
	switch class := p.settings["class"]; class {
	case providerPackage + "EnvVarConfigProvider":
		return p.lookupEnv(key)
	case providerPackage + "DirectoryConfigProvider":
		if !p.allowsPath(path) || filepath.Base(key) != key {
			return "", fmt.Errorf("%s is not within param.allowed.paths, or %s is not a file's name", path, key)
		}
		text, err := textfile.Read(filepath.Join(path, key))
		return textfile.TrimBlankLines(text), err
	case providerPackage + "FileConfigProvider":
		if !p.allowsPath(path) {
			return "", fmt.Errorf("%s is not within param.allowed.paths", path)
		}
		return readProperty(path, key)
	case "":
		return "", errors.New("its class is not set")
	default:
		return "", fmt.Errorf(
			"%s is a Java class, which cannot run here: use Kafka's FileConfigProvider, DirectoryConfigProvider or EnvVarConfigProvider",
			class,
		)
	}
}

func (p configProvider) lookupEnv(name string) (string, error) {
	if pattern := p.settings["param.allowlist.pattern"]; pattern != "" {
		if ok, _ := regexp.MatchString("^(?:"+pattern+")$", name); !ok {
			return "", fmt.Errorf("%s does not match param.allowlist.pattern", name)
		}
	}
	for _, entry := range p.environ {
		if value, ok := strings.CutPrefix(entry, name+"="); ok {
			return value, nil
		}
	}
	return "", fmt.Errorf("the environment variable %s is not set", name)
}

func (p configProvider) allowsPath(path string) bool {
	allowed := p.settings["param.allowed.paths"]
	return allowed == "" || slices.ContainsFunc(strings.Split(allowed, ","), func(dir string) bool {
		rel, err := filepath.Rel(strings.TrimSpace(dir), path)
		return err == nil && filepath.IsLocal(rel)
	})
}

// readProperty reads one key of a properties file. Its errors never quote the file.
func readProperty(path, key string) (string, error) {
	settings, err := readSettings(path, parseProperties)
	if errors.As(err, new(*fs.PathError)) {
		return "", err
	} else if err != nil {
		return "", fmt.Errorf("%s: %w", path, err)
	}
	for _, s := range slices.Backward(settings) {
		if s.key == key {
			return s.value, nil
		}
	}
	return "", fmt.Errorf("%s has no key %s", path, key)
}
