package registry

import (
	"cmp"
	"slices"
	"strings"
)

// Level is a compatibility level.
type Level string

var compatibilityLevels = []Level{
	"NONE", "BACKWARD", "BACKWARD_TRANSITIVE", "FORWARD", "FORWARD_TRANSITIVE", "FULL", "FULL_TRANSITIVE",
}

func (l Level) includesDirection(prefix string) bool {
	return strings.HasPrefix(string(l), prefix) || strings.HasPrefix(string(l), "FULL")
}

func (l Level) transitive() bool { return strings.HasSuffix(string(l), "_TRANSITIVE") }

// Mode says which changes a subject accepts.
type Mode string

// Registry and subject modes. readOnlyOverride, when set on the registry, overrides every subject's mode.
const (
	readWrite        Mode = "READWRITE"
	readOnly         Mode = "READONLY"
	readOnlyOverride Mode = "READONLY_OVERRIDE"
	Import           Mode = "IMPORT"
)

// EffectiveSettings returns the settings in force for a subject, or for the registry if it is "".
func (s *State) EffectiveSettings(subject string) Settings {
	own, global := s.settings[subject], s.settings[""]
	if s.mirror != "" {
		own.Mode = Import
	} else if global.Mode == readOnlyOverride {
		own.Mode = readOnlyOverride
	}
	return Settings{
		Level: cmp.Or(own.Level, global.Level, "BACKWARD"), Normalize: cmp.Or(own.Normalize, global.Normalize),
		Mode: cmp.Or(own.Mode, global.Mode, readWrite),
	}
}

// Config returns the settings in force. Unless inherit is set, a subject must have a config of its own.
func (s *State) Config(subject string, inherit bool) (Settings, error) {
	if own := s.settings[subject]; subject != "" && !inherit && own.Level == "" && own.Normalize == nil {
		return Settings{}, Errorf(codeNoSubjectConfig,
			"Subject '%s' does not have subject-level compatibility configured", subject)
	}
	return s.EffectiveSettings(subject), nil
}

// Mode returns the mode in force. Unless inherit is set, a subject must have a mode of its own.
func (s *State) Mode(subject string, inherit bool) (Settings, error) {
	if subject != "" && !inherit && s.settings[subject].Mode == "" {
		return Settings{}, Errorf(codeNoSubjectMode, "Subject '%s' does not have subject-level mode configured", subject)
	}
	return s.EffectiveSettings(subject), nil
}

func (s *State) checkWritable(subject string) error {
	if mode := s.EffectiveSettings(subject).Mode; mode == readOnly || mode == readOnlyOverride {
		return Errorf(CodeNotPermitted, "Subject %s is in read-only mode", cmp.Or(subject, "null"))
	}
	return nil
}

func (s *State) setConfig(c Change) (Decision, error) {
	level := Level(strings.ToUpper(string(c.Settings.Level)))
	if !slices.Contains(compatibilityLevels, level) && (level != "" || c.Settings.Normalize == nil) {
		return Decision{}, Errorf(
			CodeInvalidLevel,
			"Invalid compatibility level. Valid values are none, backward, forward, full, backward_transitive, forward_transitive, and full_transitive",
		)
	}
	own := s.settings[c.Subject]
	own.Level, own.Normalize = cmp.Or(level, own.Level), cmp.Or(c.Settings.Normalize, own.Normalize)
	return s.replaceSettings(c.Subject, own,
		Settings{Level: level, Normalize: c.Settings.Normalize}), s.checkWritable(c.Subject)
}

func (s *State) clearConfig(c Change) (Decision, error) {
	before, err := s.Config(c.Subject, false)
	if err != nil {
		return Decision{}, subjectNotFoundError(c.Subject)
	}
	return s.replaceSettings(c.Subject, Settings{Mode: s.settings[c.Subject].Mode}, before), s.checkWritable(c.Subject)
}

func (s *State) mirroredError() error {
	return Errorf(
		CodeNotPermitted,
		"The registry is in IMPORT mode while the mirror %s copies schemas; register them at its source, or run `strandline mirror promote`",
		s.mirror,
	)
}

func (s *State) setMode(c Change, t IDContext) (Decision, error) {
	if s.mirror != "" {
		return Decision{}, s.mirroredError()
	}
	own := s.settings[c.Subject]
	own.Mode = Mode(strings.ToUpper(string(c.Settings.Mode)))
	if !slices.Contains([]Mode{readWrite, readOnly, readOnlyOverride, Import}, own.Mode) {
		return Decision{}, Errorf(codeInvalidMode,
			"Invalid mode. Valid values are READWRITE, READONLY, READONLY_OVERRIDE and IMPORT.")
	}
	if own.Mode == Import && s.EffectiveSettings(c.Subject).Mode != Import && !c.Force &&
		slices.ContainsFunc(s.Subjects(false), func(name string) bool { return c.Subject == "" || name == c.Subject }) {
		return Decision{}, Errorf(CodeNotPermitted, "Cannot import since found existing subjects")
	}
	if skip := s.ids.skipAfter(c.SourceLastID, t); skip != nil && own.Mode == Import {
		return Decision{Record: skip, Again: true}, nil
	}
	return s.replaceSettings(c.Subject, own, Settings{Mode: own.Mode}), nil
}

func (s *State) clearMode(c Change) (Decision, error) {
	before, err := s.Mode(c.Subject, false)
	if err != nil {
		return Decision{}, subjectNotFoundError(c.Subject)
	}
	own := s.settings[c.Subject]
	own.Mode = ""
	return s.replaceSettings(c.Subject, own, before), nil
}

func (s *State) replaceSettings(subject string, newSettings, response Settings) Decision {
	d := Decision{Outcome: Outcome{Settings: response}}
	if newSettings != s.settings[subject] {
		d.Record = &Record{Kind: kindSettings, Subject: subject, Settings: newSettings}
	}
	return d
}
