package consumer

import (
	"fmt"
	"regexp"
	"regexp/syntax"
	"slices"

	"strandline/broker/group/roster"
)

type (
	// Topic is the topic metadata that a group needs.
	Topic = roster.Topic
	// Topics gives a group access to the cluster's topics.
	Topics = roster.Topics
)

// regexInstructionsMax bounds the compiled size of a regex. Matching takes up to one step per instruction for each
// character of a topic name, and blocks the partition's other groups.
const regexInstructionsMax = 10_000

var errLargeExpression = fmt.Errorf("it has more than %d instructions", regexInstructionsMax)

// CompileRegex makes a regular expression of bounded size that matches whole names.
func CompileRegex(expression string) (*regexp.Regexp, error) {
	// Parse before anchoring: the invalid "a)(b" would be valid inside parentheses.
	parsed, err := syntax.Parse(expression, syntax.Perl)
	if err != nil {
		return nil, err
	}
	if instructionCount(parsed) > regexInstructionsMax {
		return nil, errLargeExpression
	}
	return regexp.Compile(`\A(?:` + expression + `)\z`)
}

// charRangesPerRegexInstruction is how many ranges of a character class count as one more
// instruction.
const charRangesPerRegexInstruction = 32

// instructionCount estimates how many instructions a regex compiles to.
func instructionCount(re *syntax.Regexp) int {
	n := 1
	switch re.Op {
	case syntax.OpLiteral:
		n = len(re.Rune)
	case syntax.OpCharClass:
		n += len(re.Rune) / 2 / charRangesPerRegexInstruction
	}
	for _, sub := range re.Sub {
		n += instructionCount(sub)
	}
	if re.Op == syntax.OpRepeat {
		n *= max(1, re.Min, re.Max)
	}
	return n
}

// matchTopics returns the sorted topic names that each regex matches. A regex that does not compile matches none.
func matchTopics(topics Topics, expressions []string) map[string][]string {
	names := slices.Sorted(topics.Names())
	matched := map[string][]string{}
	for _, e := range expressions {
		matched[e] = nil
		re, err := CompileRegex(e)
		if err != nil {
			continue
		}
		for _, name := range names {
			if re.MatchString(name) {
				matched[e] = append(matched[e], name)
			}
		}
	}
	return matched
}
