package topic

import (
	"fmt"
	"strconv"
	"strings"

	"strandline/admin/output"
	"strandline/admin/units"
	"strandline/internal/quantity"
)

// UnitReadings says in words what each KEY=VALUE with a unit means, so that 6m is not taken for six months. It keeps
// the exact number beside the words, which are rounded.
func UnitReadings(settings []string) (lines []string) {
	for _, pair := range settings {
		key, value, _ := strings.Cut(pair, "=")
		n, hasUnit, err := quantity.ParseSetting(key, value)
		if !hasUnit || err != nil {
			continue
		}
		printed, meaning := output.SettingText(key, strconv.FormatInt(n, 10))
		if meaning == "" { // a rate, or a broker's key in seconds, minutes or hours
			meaning = units.Setting(key, printed)
		}
		if meaning != printed {
			lines = append(lines, fmt.Sprintf("%s means %s (%s)", pair, meaning, printed))
		}
	}
	return lines
}

// ageReading says in words what OlderThan means, given the time that it led to. It returns "" without an age.
func (t TrimOptions) ageReading(beforeMs int64) string {
	age, err := quantity.ParseDuration(t.OlderThan)
	if err != nil {
		return ""
	}
	return fmt.Sprintf("--older-than %s means older than %s, so before %s",
		t.OlderThan, units.Millis(age.Milliseconds()), TimeText(beforeMs))
}
