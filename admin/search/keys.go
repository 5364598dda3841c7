package search

import (
	"bytes"
	"encoding/json"
	"iter"
	"slices"

	"strandline/admin/output"
)

// Keys is a set of texts, each of which names whole keys as in the place "exact". Goroutines may share it.
type Keys struct {
	byForm    map[string][]string // the texts that a key may match if it has a form
	hasEscape bool
	// blindest is the text that the most binary keys may stand for. So the set doubts a record only if this text does.
	blindest term
	// OnMatch, if set, is called for each text that matches a record's key, on the goroutine of that Search.
	OnMatch func(text string, as Readings)
}

// Readings is a set of ways in which a text has matched keys.
type Readings uint8

const (
	asItIs     Readings = 1 << iota
	asSpelled           // as bytes in hex, or with escapes
	asDocument          // as JSON in any layout, or as a decoded key
)

// Ambiguous reports whether the text is one key, and also spells another. So '31 32' is a key of five bytes, and spells
// the key 12.
func (r Readings) Ambiguous() bool { return r&asItIs != 0 && r&asSpelled != 0 }

// NewKeys returns the set of at least one text.
func NewKeys(texts []string) *Keys {
	k := &Keys{byForm: map[string][]string{}}
	mostBlind := -1
	for _, text := range texts {
		p := newPattern(text, bytes.Equal)
		for _, form := range append(p.normal, p.binary) {
			if known := k.byForm[string(form)]; form != nil && !slices.Contains(known, text) {
				k.byForm[string(form)] = append(known, text)
			}
		}
		k.hasEscape = k.hasEscape || p.hasEscape
		t, blind := term{text: text, hex: p.binary}, 0
		for _, binaryKey := range [][]byte{{0}, {0, 0}} { // only the key's size matters, and only whether it is 1
			if t.isBlindTo(binaryKey) {
				blind++
			}
		}
		if blind > mostBlind {
			k.blindest, mostBlind = t, blind
		}
	}
	return k
}

// Search returns the search for the records that the place "exact" finds for any of the texts. A record costs the same
// however many texts there are.
func (k *Keys) Search(decode Decoder) *Search {
	s := &Search{place: "exact", decode: decode, terms: []term{k.blindest}}
	var normal, decoded []byte
	decodedKey := func([]byte) []byte { return decoded }
	// The forms only select texts. wholeKey decides, as in a search for one of them.
	// Each text and form is tried, also after a match, so that OnMatch gets them all.
	var matches bool
	tryForm := func(key, form []byte) {
		for _, text := range k.byForm[string(form)] {
			if wholeKey(text, decodedKey)(key, nil, nil) {
				matches = true
				if k.OnMatch != nil {
					k.OnMatch(text, readingOf(text, key, decoded != nil))
				}
			}
		}
	}
	tryShown := func(key, shown []byte) {
		if document, ok := trimJSON(shown); ok {
			normal = appendNormal(normal[:0], document, false)
			tryForm(key, normal)
		}
		tryForm(key, shown)
		if k.hasEscape {
			tryForm(key, []byte(output.EscapeInvisible(shown, "")))
		}
	}
	s.terms[0].matches = func(key, _ []byte, _ iter.Seq2[[]byte, []byte]) bool {
		matches, decoded = false, nil
		tryShown(key, key)
		if matches {
			return true
		}
		decoded = s.decodeKey(key)
		if decoded == nil {
			return false
		}
		tryShown(key, decoded)
		var unquoted string
		if json.Unmarshal(decoded, &unquoted) == nil {
			tryForm(key, []byte(unquoted))
		}
		return matches
	}
	return s
}

func readingOf(text string, key []byte, decoded bool) Readings {
	if string(key) == text {
		return asItIs
	}
	if _, isJSON := trimJSON([]byte(text)); isJSON || decoded {
		return asDocument
	}
	return asSpelled
}
