package textfile

import (
	"fmt"
	"strings"
)

// JoinFirst lists at most limit names and counts the others, as in "a, b and 3 more".
func JoinFirst(names []string, limit int) string {
	if len(names) > limit {
		return fmt.Sprintf("%s and %d more", strings.Join(names[:limit], ", "), len(names)-limit)
	}
	return strings.Join(names, ", ")
}
