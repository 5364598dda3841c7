package usage

import (
	"math"
	"regexp"
	"strconv"
	"strings"
	"time"

	"github.com/dustin/go-humanize"
)

var (
	byteKey = regexp.MustCompile(`\.(bytes|bytes\.per\.second|buffer\.size|throttled\.rate)$`)
	// sizeWithUnit allows no comma, because the library would read 1,5GB as 15 GB.
	sizeWithUnit = regexp.MustCompile(`^\d+(\.\d+)? ?[A-Za-z]+$`)
)

// ConfigValue turns a time such as 7d, or a size such as 10GiB, into the number that Kafka's protocol has for the key.
// It returns any other value unchanged, for the broker to judge.
func ConfigValue(key, value string) string {
	text := strings.TrimSpace(value)
	switch {
	case strings.HasSuffix(key, ".ms"):
		if age, err := ParseAge(text); err == nil && age%time.Millisecond == 0 {
			return strconv.FormatInt(age.Milliseconds(), 10)
		}
	case byteKey.MatchString(key) && sizeWithUnit.MatchString(text):
		if bytes, ok := parseSize(text); ok {
			return strconv.FormatInt(bytes, 10)
		}
	}
	return value
}

// parseSize refuses a fraction of one byte, because 0 often has a meaning of its own.
func parseSize(text string) (_ int64, ok bool) {
	bytes, err := humanize.ParseBytes(text)
	roundedToZero := bytes == 0 && strings.ContainsAny(text, "123456789")
	return int64(bytes), err == nil && !roundedToZero && bytes <= math.MaxInt64
}
