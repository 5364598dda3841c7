package quantity

import (
	"cmp"
	"errors"
	"regexp"
	"strconv"
	"strings"
	"time"
	"unicode"
)

// TimeHelp names the forms of ParseTime in help texts and messages.
const TimeHelp = "a date such as 2026-03-01 (00:00 UTC), a time with a zone such as 2026-01-31T08:00Z, or @unix-ms"

// TimeOrAgeHelp names the forms of ParseTimeOrAge.
const TimeOrAgeHelp = "now, an age such as -1h, " + TimeHelp

var (
	// ErrNotATime reports text that does not resemble a time. A caller that takes other forms too can list them.
	ErrNotATime = errors.New("want " + TimeHelp)

	errNoZone     = errors.New("want a time with a zone; add Z for UTC, or an offset such as +01:00")
	errNoSuchTime = errors.New("the month, day, time of day or zone is out of range")
)

// timePattern captures the date, the hour and minute, the seconds, the zone, and the zone's hours and minutes.
var timePattern = regexp.MustCompile(
	`(?i)^(\d{4}-\d\d-\d\d)[T ](\d\d?:\d\d)(:\d\d(?:[.,]\d+)?)? ?(Z|UTC|GMT|([+-]\d\d)(?::?(\d\d))?)?$`)

// datePattern matches a date without a time of day.
var datePattern = regexp.MustCompile(`^\d{4}-\d\d-\d\d$`)

// ParseTime parses @ and milliseconds since 1970, a date alone, which means 00:00 UTC, or a date with a time of day and
// a zone. T or a space follows the date, and the seconds are optional. The zone is Z, UTC, GMT, or an offset such as
// +01:00, +0100 or +01.
func ParseTime(text string) (time.Time, error) { return parseTime(text, true) }

// ParseTimeInUTC is like ParseTime, but a time without a zone is in UTC. It is for a form field that says so.
func ParseTimeInUTC(text string) (time.Time, error) { return parseTime(text, false) }

// ParseTimeOrAge is like ParseTime, but also takes now, and a time before that, such as -1h. A number without a unit
// is no age.
func ParseTimeOrAge(text string, now time.Time) (time.Time, error) {
	if IsNow(text) {
		return now, nil
	}
	length, isAge := strings.CutPrefix(text, "-")
	if !isAge || !strings.ContainsFunc(length, unicode.IsLetter) {
		return ParseTime(text)
	}
	age, err := ParseDuration(length)
	return now.Add(-age), err
}

// IsNow reports whether text names the present.
func IsNow(text string) bool { return strings.EqualFold(text, "now") }

func parseTime(text string, needsZone bool) (time.Time, error) {
	text = strings.TrimSpace(text)
	if digits, ok := strings.CutPrefix(text, "@"); ok {
		ms, err := strconv.ParseInt(digits, 10, 64)
		if err != nil || ms < 0 {
			return time.Time{}, ErrNotATime
		}
		return time.UnixMilli(ms).UTC(), nil
	}
	if datePattern.MatchString(text) {
		text += "T00:00Z"
	}
	match := timePattern.FindStringSubmatch(text)
	if match == nil {
		return time.Time{}, ErrNotATime
	}
	if needsZone && match[4] == "" {
		return time.Time{}, errNoZone
	}
	clock := match[2] + cmp.Or(match[3], ":00")
	offset := cmp.Or(match[5], "+00") + ":" + cmp.Or(match[6], "00")
	at, err := time.Parse(time.RFC3339, match[1]+"T"+clock+offset)
	if err != nil {
		return time.Time{}, errNoSuchTime
	}
	return at.UTC(), nil
}
