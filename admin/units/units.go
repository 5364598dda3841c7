package units

import (
	"fmt"
	"strings"

	"github.com/dustin/go-humanize"
)

// Bytes formats a size with a binary unit, such as "1.5 GiB".
func Bytes(n int64) string { return humanize.IBytes(uint64(max(n, 0))) }

// Millis formats a duration in milliseconds using its two largest units, such as "6 days 23 h". It takes an int64
// because Kafka's settings can exceed the range of time.Duration.
func Millis(ms int64) string {
	if ms < 1000 {
		return fmt.Sprintf("%d ms", max(ms, 0))
	}
	var parts []string
	for _, u := range []struct {
		name string
		ms   int64
	}{{"days", 86_400_000}, {"h", 3_600_000}, {"min", 60_000}, {"s", 1000}, {"ms", 1}} {
		second, n := len(parts) > 0, ms/u.ms
		if n == 1 && u.name == "days" {
			u.name = "day"
		}
		ms %= u.ms
		if n > 0 {
			parts = append(parts, fmt.Sprintf("%d %s", n, u.name))
		}
		if second {
			break
		}
	}
	return strings.Join(parts, " ")
}
