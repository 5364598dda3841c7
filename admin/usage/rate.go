package usage

import (
	"strings"

	"strandline/admin/output"
)

// ParseRate parses the value of --rate, such as 20MiB or 20MB/s, into bytes per second.
// 0 stands for no limit.
func ParseRate(text string) (int64, error) {
	bytes, ok := parseSize(strings.TrimSuffix(text, "/s"))
	if !ok {
		return 0, Errorf("--rate %s: want bytes a second, such as 20MiB, or 0 for no limit", output.ShellQuote(text))
	}
	return bytes, nil
}
