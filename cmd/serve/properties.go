package serve

import (
	"errors"
	"fmt"
	"log/slog"
	"maps"
	"slices"
	"strings"

	"strandline/metadata/config"
)

// Property is one key that was set, with where.
type Property struct {
	Value  string
	Source string // "--set", "environment NAME", "file NAME"
}

// Sources are the places that configuration comes from, least important first:
// files in order, environment, sets.
type Sources struct {
	Files   []string
	Environ []string // as os.Environ
	Sets    []string // key=value
}

// loaded holds the merged sources. Values are strings, as in a properties file.
type loaded struct {
	set      map[string]Property
	warnings []config.Warning
}

func (l *loaded) warn(key, format string, args ...any) {
	l.warnings = append(l.warnings, config.Warning{Key: key, Text: fmt.Sprintf(format, args...)})
}

func (l *loaded) warnNoEffect(key, format string, args ...any) {
	l.warnings = append(l.warnings, config.Warning{Key: key, Text: fmt.Sprintf(format, args...), NoEffect: true})
}

func (s Sources) load() (*loaded, error) {
	l := &loaded{set: map[string]Property{}}
	for _, name := range s.Files {
		if err := l.readFile(name); err != nil {
			return nil, err
		}
	}
	l.readEnvironment(s.Environ)
	for _, set := range s.Sets {
		k, v, ok := strings.Cut(set, "=")
		if k = strings.TrimSpace(k); !ok || k == "" {
			return nil, fmt.Errorf("--set %s: want key=value", set)
		}
		l.set[strings.ToLower(k)] = Property{Value: strings.TrimSpace(v), Source: "--set"}
	}
	for _, key := range slices.Sorted(maps.Keys(l.set)) {
		if text := doubtAbout(l.set[key].Value, pathDoubts); text != "" && pathKey.MatchString(key) {
			l.warn(key, "%s=%q (%s): %s", key, l.set[key].Value, l.set[key].Source, text)
		}
	}
	return l, nil
}

// Parse merges the sources and checks every key. It reads the files and nothing else.
func Parse(s Sources) (config.Broker, []config.Warning, map[string]Property, error) {
	l, err := s.load()
	if err != nil {
		return config.Broker{}, nil, nil, &ExitError{Code: ExitConfig, Err: err}
	}
	flat := map[string]string{}
	for k, p := range l.set {
		flat[k] = p.Value
	}
	b, warnings, err := config.ParseBroker(flat)
	warnings = append(warnings, l.warnings...)
	if err != nil {
		return b, warnings, l.set, &ExitError{Code: ExitConfig, Err: located(err, l.set)}
	}
	return b, warnings, l.set, nil
}

func logWarning(logger *slog.Logger, w config.Warning) {
	message := "check this key"
	if w.NoEffect {
		message = "a key has no effect"
	}
	logger.Warn(message, "key", w.Key, "reason", w.Text)
}

// located adds to each error the file or environment variable that set its key.
func located(err error, set map[string]Property) error {
	if all, ok := err.(interface{ Unwrap() []error }); ok {
		var errs []error
		for _, e := range all.Unwrap() {
			errs = append(errs, located(e, set))
		}
		return errors.Join(errs...)
	}
	var key *config.KeyError
	if errors.As(err, &key) {
		if p, ok := set[key.Key]; ok && p.Source != "--set" {
			return fmt.Errorf("%w (%s)", err, p.Source)
		}
	}
	return err
}
