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
	// blindest is the text that the most binary keys may stand for. Its doubts are those of the set.
	blindest term
}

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
	matchesBy := func(key, form []byte) bool {
		return slices.ContainsFunc(k.byForm[string(form)], func(text string) bool {
			return wholeKey(text, decodedKey)(key, nil, nil)
		})
	}
	matchesShown := func(key, shown []byte) bool {
		if document, ok := trimJSON(shown); ok {
			normal = appendNormal(normal[:0], document, false)
			if matchesBy(key, normal) {
				return true
			}
		}
		return matchesBy(key, shown) || (k.hasEscape && matchesBy(key, []byte(output.EscapeInvisible(shown, ""))))
	}
	s.terms[0].matches = func(key, _ []byte, _ iter.Seq2[[]byte, []byte]) bool {
		decoded = nil
		if matchesShown(key, key) {
			return true
		}
		if decoded = s.decodeKey(key); decoded == nil {
			return false
		}
		unquoted := ""
		return matchesShown(key, decoded) || (json.Unmarshal(decoded, &unquoted) == nil && matchesBy(key, []byte(unquoted)))
	}
	return s
}
