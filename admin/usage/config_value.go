package usage

import (
	"fmt"
	"math"
	"regexp"
	"strconv"
	"strings"
	"time"

	"github.com/dustin/go-humanize"
	"github.com/twmb/franz-go/pkg/kerr"
)

var (
	byteKey = regexp.MustCompile(`\.(bytes|bytes\.per\.second|buffer\.size|throttled\.rate)$`)
	// sizeWithUnit allows no comma, because the library would read 1,5GB as 15 GB.
	sizeWithUnit = regexp.MustCompile(`^\d+(\.\d+)? ?[A-Za-z]+$`)
	// endsInUnit also matches units that are not accepted, but no number such as 1.5E9.
	endsInUnit = regexp.MustCompile(`\d ?[A-Za-z]+$`)
)

// ConfigValue turns a time such as 7d, or a size such as 10GiB, into the number that Kafka's protocol has for the key.
// It refuses a unit that it cannot convert, with INVALID_CONFIG as a broker would. It returns any other value
// unchanged, for the broker to judge.
func ConfigValue(key, value string) (string, error) {
	text := strings.TrimSpace(value)
	switch {
	case strings.HasSuffix(key, ".ms"):
		if age, err := ParseAge(text); err == nil && age%time.Millisecond == 0 {
			return strconv.FormatInt(age.Milliseconds(), 10), nil
		}
		if endsInUnit.MatchString(text) {
			return "", fmt.Errorf("%w %s takes milliseconds, or a time in s, m (minutes), h or whole days, "+
				"such as 36h or 7d", kerr.InvalidConfig, key)
		}
	case byteKey.MatchString(key) && endsInUnit.MatchString(text):
		if bytes, ok := parseSize(text); ok && sizeWithUnit.MatchString(text) {
			return strconv.FormatInt(bytes, 10), nil
		}
		return "", fmt.Errorf("%w %s takes bytes, or a size such as 512KiB, 1.5GB or 10GiB", kerr.InvalidConfig, key)
	}
	return value, nil
}

// parseSize refuses a fraction of one byte, because 0 often has a meaning of its own.
func parseSize(text string) (_ int64, ok bool) {
	bytes, err := humanize.ParseBytes(text)
	roundedToZero := bytes == 0 && strings.ContainsAny(text, "123456789")
	return int64(bytes), err == nil && !roundedToZero && bytes <= math.MaxInt64
}
