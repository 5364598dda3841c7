package schemas

import (
	"slices"
	"strings"

	"strandline/admin/output"
)

// diffComparisonsMax bounds the work of a diff. Beyond it, all lines between the first and the
// last difference count as changed.
const diffComparisonsMax = 4 << 20

// diffLine is a line of a diff. Sign is "-", "+" or " ".
type diffLine struct{ Sign, Text string }

// linesOf splits a schema into lines. JSON is indented first, unless deep nesting would make the result too large.
func linesOf(schema string) []string {
	return strings.Split(strings.TrimSpace(strings.ReplaceAll(output.IndentJSON(schema), "\r\n", "\n")), "\n")
}

// diff returns a line diff based on a longest common subsequence. It ignores trailing commas when comparing lines.
func diff(before, after []string) (lines []diffLine) {
	same := func(a, b string) bool { return strings.TrimSuffix(a, ",") == strings.TrimSuffix(b, ",") }
	var tail []diffLine
	for len(before) > 0 && len(after) > 0 && same(before[0], after[0]) {
		lines = append(lines, diffLine{" ", after[0]})
		before = before[1:]
		after = after[1:]
	}
	for i, j := len(before)-1, len(after)-1; i >= 0 && j >= 0 && same(before[i], after[j]); i, j = i-1, j-1 {
		tail = append(tail, diffLine{" ", after[j]})
		before = before[:i]
		after = after[:j]
	}
	// common[i*width+j] counts the lines that before[i:] and after[j:] share.
	var common []int32
	width := len(after) + 1
	if len(before)*len(after) <= diffComparisonsMax {
		common = make([]int32, (len(before)+1)*width)
		for i, old := range slices.Backward(before) {
			for j, now := range slices.Backward(after) {
				common[i*width+j] = max(common[(i+1)*width+j], common[i*width+j+1])
				if same(old, now) {
					common[i*width+j] = common[(i+1)*width+j+1] + 1
				}
			}
		}
	}
	for i, j := 0, 0; i < len(before) || j < len(after); {
		switch both := i < len(before) && j < len(after); {
		case both && common != nil && same(before[i], after[j]):
			lines = append(lines, diffLine{" ", after[j]})
			i = i + 1
			j = j + 1
		case j == len(after) || (both && (common == nil || common[(i+1)*width+j] >= common[i*width+j+1])):
			lines, i = append(lines, diffLine{"-", before[i]}), i+1
		default:
			lines, j = append(lines, diffLine{"+", after[j]}), j+1
		}
	}
	slices.Reverse(tail)
	return append(lines, tail...)
}
