package textfile

import (
	"fmt"
	"slices"
	"strings"
)

const andMore = "and %d more"

// AndMore ends a list that leaves out n items.
func AndMore(n int) string { return fmt.Sprintf(andMore, n) }

// ParseAndMore returns the number that AndMore has put at the start of text, or false.
func ParseAndMore(text string) (n int, ok bool) {
	_, err := fmt.Sscanf(text, andMore, &n)
	return n, err == nil
}

// FirstItems returns a copy of the first limit items. One further item counts the others, if there are any.
func FirstItems(items []string, limit int) []string {
	if len(items) <= limit {
		return slices.Clone(items)
	}
	return append(slices.Clone(items[:limit]), AndMore(len(items)-limit))
}

// JoinFirst lists at most limit names and counts the others, as in "a, b and 3 more".
func JoinFirst(names []string, limit int) string {
	var shown []string
	for _, name := range names[:min(len(names), limit)] {
		shown = append(shown, QuoteName(name))
	}
	if len(names) > limit {
		return strings.Join(shown, ", ") + " " + AndMore(len(names)-limit)
	}
	return strings.Join(shown, ", ")
}
