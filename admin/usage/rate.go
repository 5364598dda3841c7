package usage

import (
	"math"
	"strings"

	"github.com/dustin/go-humanize"

	"strandline/admin/output"
)

// ParseRate parses the value of --rate, such as 20MiB or 20MB/s, into bytes per second.
// 0 stands for no limit.
func ParseRate(text string) (int64, error) {
	bytes, err := humanize.ParseBytes(strings.TrimSuffix(text, "/s"))
	if roundedToZero := bytes == 0 && strings.ContainsAny(text, "123456789"); err != nil || roundedToZero || bytes > math.MaxInt64 {
		return 0, Errorf("--rate %s: want bytes a second, such as 20MiB, or 0 for no limit", output.ShellQuote(text))
	}
	return int64(bytes), nil
}
