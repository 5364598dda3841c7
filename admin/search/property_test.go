package search

import (
	"bytes"
	"errors"
	"fmt"
	"math/rand/v2"
	"slices"
	"strings"
	"testing"
	"unicode/utf16"

	"github.com/stretchr/testify/require"
)

// generator makes documents and conditions from so few words that they often meet.
type generator struct{ *rand.Rand }

func (g generator) pick(texts ...string) string { return texts[g.IntN(len(texts))] }

func (g generator) name() string {
	return g.pick("a", "A", "user", "User", "a.b", "b", "größe", "0", "x/y")
}

func (g generator) text() string {
	return g.pick(
		"tea",
		"Tea",
		"TEA",
		"team",
		"",
		"a/b",
		`q"q`,
		`b\s`,
		"l\nf",
		"Zoë",
		"😀",
		"\ufffd",
		"\xff",
		"4707",
		"true",
		"a, b",
		"2026-01-31",
	)
}

func (g generator) number() string {
	return g.pick(
		"4707",
		"4707.0",
		"4.707e3",
		"47070E-1",
		"0.4707e+4",
		"-4707",
		"470",
		"0",
		"-0.0",
		"19.90",
		"1.99e1",
		"100",
		"1e2",
	)
}

// quote writes a JSON string, in one of four with escapes that are not needed.
func (g generator) quote(text string) string {
	if text == "\xff" {
		return `"` + text + `"`
	}
	out, fancy := `"`, g.IntN(4) == 0
	for _, r := range text {
		switch short := map[rune]string{'"': `\"`, '\\': `\\`, '\n': `\n`}[r]; {
		case fancy && g.IntN(2) == 0:
			for _, unit := range utf16.AppendRune(nil, r) {
				out += fmt.Sprintf(g.pick(`\u%04x`, `\u%04X`), unit)
			}
		case fancy && r == '/':
			out += `\/`
		case short != "":
			out += short
		default:
			out += string(r)
		}
	}
	return out + `"`
}

func (g generator) value(depth int) string {
	switch kind := g.IntN(8); {
	case kind == 0 && depth > 0:
		return g.object(depth - 1)
	case kind == 1 && depth > 0:
		return "[" + g.value(depth-1) + ", " + g.value(depth-1) + "]"
	case kind == 2:
		return g.pick("true", "false", "null")
	case kind <= 4:
		return g.number()
	}
	return g.quote(g.text())
}

func (g generator) object(depth int) string {
	var members []string
	for range 1 + g.IntN(3) {
		members = append(members, g.quote(g.name())+g.pick(":", " : ")+g.value(depth))
	}
	return g.pick("{", "{\n ") + strings.Join(members, ",") + "}"
}

// record returns a value for decodeAfterID.
func (g generator) record() []byte {
	document := g.object(2)
	switch g.IntN(60) {
	case 0:
		document = g.pick("", "user=tea", "{'user': 'tea'}", "[INFO] x [y]", "\x00\x02", "\xff\xfe", `{"user":"te`)
	case 1:
		document = "[" + document + "]"
	case 2:
		document = "\ufeff" + document
	case 3, 4, 5, 6, 7, 8, 9, 10:
		document = "\x00\x01" + document
	}
	return []byte(document)
}

func (g generator) condition() string {
	path := g.name() + g.pick("", "", "", "."+g.name(), "[0]", "[1]."+g.name(), " x")
	operand := g.pick(g.text(), g.text(), g.quote(g.text()), g.number(), "true", "null")
	return path + g.pick("", "="+operand, "="+operand, "="+operand, "~"+operand, "!="+operand, ">"+operand)
}

// decodeAfterID knows schema 1, whose data is its JSON.
func decodeAfterID(data []byte) ([]byte, error) {
	if document, ok := bytes.CutPrefix(data, []byte{0, 1}); ok {
		return document, nil
	}
	if bytes.HasPrefix(data, []byte{0, 2}) {
		return nil, errors.New("no schema 2")
	}
	return nil, nil
}

// verdict has all that a caller learns at the end of a search.
func verdict(s *Search) string {
	return fmt.Sprint(s.Doubt(), s.Failure(), s.AbsentFields(), s.Incomplete())
}

func TestCluesChangeNoAnswerAndNoWarning(t *testing.T) {
	g := generator{rand.New(rand.NewPCG(1, 2))}
	ruledOut, matched, all := 0, 0, 0
	for range 1500 {
		texts := []string{g.condition(), g.condition()}[:1+g.IntN(4)/3]
		quick, err := New("field", texts, decodeAfterID)
		if err != nil {
			continue
		}
		parsing, _ := New("field", texts, decodeAfterID)
		for _, term := range parsing.terms {
			term.condition.clues = clues{}
		}
		for range 40 {
			value := g.record()
			all++
			if quick.terms[0].condition.ruleOut(value) {
				ruledOut++
			}
			want := parsing.Matches(nil, value, noHeaders)
			if want != quick.Matches(nil, value, noHeaders) || verdict(parsing) != verdict(quick) {
				require.Failf(t, "the clues change the answer", "%q in %q: want %v and %s, got %s",
					texts, value, want, verdict(parsing), verdict(quick))
			}
			if want {
				matched++
			}
		}
	}
	require.Greater(t, ruledOut, all/5)
	require.Greater(t, matched, all/100)
}

func TestAConditionParsesOnlyWhatMayMatch(t *testing.T) {
	const fitting, other = `{"user":"x","id":1,"total":1}`, `{"user":"bob","id":4708,"note":"a\nb"}`
	for _, text := range []string{"user=user-7", "user~7x", "id=4707", "total>100", "coupon", "user=a,b"} {
		c, err := ParseCondition(text)
		require.NoError(t, err)
		require.False(t, c.ruleOut([]byte(other)), "the first document tells whether %s fits", text)
		c.Matches([]byte(fitting))
		require.True(t, c.ruleOut([]byte(other)), text)
	}
}

func TestCopiesLeaveToTheOriginalAllThatItMustLearn(t *testing.T) {
	g := generator{rand.New(rand.NewPCG(3, 4))}
	for range 1000 {
		place, texts := "field", []string{g.condition()}
		if g.IntN(4) == 0 {
			place, texts = "value", []string{g.pick("tea", "coffee")}
		}
		alone, err := New(place, texts, decodeAfterID)
		if err != nil {
			continue
		}
		original, _ := New(place, texts, decodeAfterID)
		worker, _ := New(place, texts, decodeAfterID)
		history := []Knowledge{original.Knowledge()}
		for range 40 {
			value, outdated := g.record(), history[g.IntN(len(history))]
			worker.Assume(outdated)
			found := worker.Matches(nil, value, noHeaders)
			if !worker.KnowsOnly(outdated) {
				found = original.Matches(nil, value, noHeaders)
				history = append(history, original.Knowledge())
			}
			if found != alone.Matches(nil, value, noHeaders) || verdict(alone) != verdict(original) {
				require.Failf(t, "the copy has kept something", "%q in %q: want %s, got %s",
					texts, value, verdict(alone), verdict(original))
			}
		}
	}
}

func TestASetOfKeysFindsWhatItsTextsFindAlone(t *testing.T) {
	g := generator{rand.New(rand.NewPCG(5, 6))}
	document := func() string {
		return g.pick(
			g.quote(g.pick("tea", "Zoë", "a, b")),
			g.pick(`{"id":7}`, `{ "id": 7 }`, ` {"\u0069d":7}`, `[1, 2]`, `[1,2]`),
		)
	}
	found, stopped := 0, 0
	for range 10000 {
		var texts []string
		for range 1 + g.IntN(3) {
			texts = append(
				texts,
				g.pick(document(), "tea", "Zoë", "a, b", "42", "ff", "00 07", "74 65 61", `l\nf`, `b\t\n`, "\xff", `\u202e`),
			)
		}
		key := []byte(g.pick(document(), "\x00\x01"+document(),
			g.pick("", "tea", "Zoë", "42", "B", "\xff", "\x00\x07", "b\\t\n", "l\nf", "\u202e", "\x00\x02")))
		var anyFinds, anyStops bool
		for _, text := range texts {
			alone, _ := New("exact", []string{text}, decodeAfterID)
			anyFinds = alone.Matches(key, nil, noHeaders) || anyFinds
			anyStops = anyStops || alone.MustStop()
		}
		set := NewKeys(texts).Search(decodeAfterID)
		got := []bool{set.Matches(key, nil, noHeaders), set.MustStop()}
		if want := []bool{anyFinds, anyStops && !anyFinds}; !slices.Equal(want, got) {
			require.Equal(t, want, got, "%q for the key %q", texts, key)
		}
		if got[0] {
			found++
		} else if got[1] {
			stopped++
		}
	}
	require.Greater(t, min(found, stopped), 300)
}

func TestARecordCostsTheSameForAnyNumberOfKeys(t *testing.T) {
	var texts []string
	for i := range 5000 {
		texts = append(texts, fmt.Sprintf(`{"id":%d}`, i), fmt.Sprintf("01 %02x %02x", i/256, i%256))
	}
	decodings := 0
	s := NewKeys(texts).Search(func(key []byte) ([]byte, error) {
		decodings++
		return decodeAfterID(key)
	})
	other := []byte("\x00\x01" + `{"id":-1}`)
	require.Less(t, testing.AllocsPerRun(9, func() { s.Matches(other, nil, noHeaders) }), 20.0)
	require.Equal(t, 10, decodings)
	require.True(t, s.Matches([]byte("\x00\x01"+`{"id": 4999}`), nil, noHeaders))
	require.True(t, s.Matches([]byte{1, 2, 3}, nil, noHeaders))
}
