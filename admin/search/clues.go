package search

import (
	"bytes"
	"slices"
	"strings"
	"unicode/utf8"
)

// clues are bytes that a JSON document must have to satisfy a condition, unless it writes them with escapes. Looking
// for them costs a small part of parsing. The zero value rules nothing out.
type clues struct {
	names    [][]byte // the names in the path
	operands [][]byte // a match has one of these; nil if the condition accepts values of any spelling
	escape   []byte   // how an escape of one of their characters begins
}

func cluesOf(c *Condition) clues {
	// Parsing replaces invalid UTF-8, so the replacement stands for bytes of many kinds.
	if strings.ContainsRune(c.Path, utf8.RuneError) || strings.ContainsRune(c.Operand, utf8.RuneError) {
		return clues{}
	}
	k := clues{escape: []byte(`\u`)}
	if strings.ContainsAny(c.Path+c.Operand, "\"\\/\b\f\n\r\t") {
		k.escape = []byte(`\`)
	}
	for name := range strings.FieldsFuncSeq(c.Path, func(r rune) bool { return strings.ContainsRune(".[]", r) }) {
		if strings.Trim(name, "0123456789") != "" { // digits may be an index
			k.names = append(k.names, []byte(name))
		}
	}
	switch {
	case c.Operator == "=" && c.number != nil:
		k.operands = spellingsOfNumber(c.Operand)
	case c.Operator == "=" || c.Operator == "~":
		k.operands = [][]byte{[]byte(c.Operand)}
	}
	return k
}

// spellingsOfNumber returns a number's significant digits, with the decimal point in each place among them and without
// it. Every way to write the number has one of those, as 4.707e3 and 4707.0 do.
func spellingsOfNumber(text string) [][]byte {
	mantissa, _, _ := strings.Cut(strings.ToLower(text), "e")
	digits := strings.Trim(strings.Replace(mantissa, ".", "", 1), "-0")
	spellings := [][]byte{[]byte(digits)}
	for i := 1; i < len(digits); i++ {
		spellings = append(spellings, []byte(digits[:i]+"."+digits[i:]))
	}
	return spellings
}

// ruleOut reports whether parsing a document could neither find a match, nor change what Misread and AbsentFields say.
func (c *Condition) ruleOut(document []byte) bool {
	lacks := func(clue []byte) bool { return !bytes.Contains(document, clue) }
	has := func(clue []byte) bool { return !lacks(clue) }
	k := &c.clues
	var lacksClue bool
	switch {
	case c.fitted || c.misfit == oddOperand: // only a match can change the verdict now
		lacksClue = (k.operands != nil && !slices.ContainsFunc(k.operands, has)) || slices.ContainsFunc(k.names, lacks)
	case c.read: // any document with the path's first name can change it
		lacksClue = len(k.names) > 0 && strings.HasPrefix(c.Path, string(k.names[0])) && lacks(k.names[0])
	}
	return lacksClue && lacks(k.escape) && looksLikeObject(document)
}

// looksLikeObject tells a JSON object from other formats, and from most objects that are cut off. Those must be parsed,
// so that the search notes its doubt.
func looksLikeObject(document []byte) bool {
	rest, opens := bytes.CutPrefix(bytes.TrimSpace(document), []byte("{"))
	rest = bytes.TrimSpace(rest)
	return opens && len(rest) > 1 && rest[0] == '"' && rest[len(rest)-1] == '}'
}
