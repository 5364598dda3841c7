package textfile

import (
	"fmt"
	"strings"
)

// JoinFirst lists at most limit names and counts the others, as in "a, b and 3 more".
func JoinFirst(names []string, limit int) string {
	var shown []string
	for _, name := range names[:min(len(names), limit)] {
		shown = append(shown, QuoteName(name))
	}
	if len(names) > limit {
		return fmt.Sprintf("%s and %d more", strings.Join(shown, ", "), len(names)-limit)
	}
	return strings.Join(shown, ", ")
}
