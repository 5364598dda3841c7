package search

import (
	"bytes"
	"testing"

	"github.com/stretchr/testify/require"
)

func noHeaders(func(name, value []byte) bool) {}

func TestTextIsFoundAsItIsStoredAndAsItIsShown(t *testing.T) {
	for _, c := range []struct {
		value         string
		found, missed []string
	}{
		{
			`{"order": "ORD-7", "lines": [1, 2]}`,
			[]string{`"order":"ORD-7"`, `"order": "ORD-7"`, `der":"ORD`, `7","lines":[1,2]}`, `{   "order": "ORD-7",   "li`},
			[]string{`"order":"ORD-8"`, `ORD -7`, `"order":" ORD`, `ord-7`, `ORD-7 `},
		},
		{`{"a":{"b":true}}`, []string{`"b": true`, "{\n  \"b\": true\n}"}, []string{`tr ue`, `"b": false`}},
		{`{"note":"a,b c: d"}`, []string{`a,b`, `"note": "a,b c: d"`}, []string{`a, b`, `c:d`, `bc`}},
		{
			`{"name": "M\u00FCller \ud83d\ude00", "url": "http:\/\/x"}`,
			[]string{`Müller`, `M\u00FCller`, `M\u00fcller`, `"name":"Müller 😀"`, `http://x`},
			[]string{`Möller`, `Muller`},
		},
		{`["say \"a,b\" c,d", "C:\\new\nline"]`, []string{`"a,b" c,d`, `C:\new`, `d","C:\\new\nline"`}, []string{`C:new`}},
		{`"\\u00fc"`, []string{`\u00fc`}, []string{`ü`}},
		{"\ufeff \"\\u00fc\"", []string{`ü`}, nil},
		{"{\"a\": \"\u202e\x7f\"}", []string{`"a":"\u202e\x7f"`}, nil},
		{`[INFO] a, b \u00fc`, []string{`a, b`}, []string{`a,b`, `ü`}},
		{"one\ntwo\x1b", []string{`one\ntwo\x1b`, "one\ntwo"}, []string{`one\ttwo`, `6f 6e`}},
		{"\x00\x42\xff", []string{`00 42`, `42  ff`, `B`}, []string{`42`, `0042`, `00 ff`, `0 042`}},
		{"\xff", []string{`ff`}, nil},
	} {
		for want, texts := range map[bool][]string{true: c.found, false: c.missed} {
			for _, text := range texts {
				s, err := New("value", []string{text}, nil)
				require.NoError(t, err)
				require.Equal(t, want, s.Matches(nil, []byte(c.value), noHeaders), "%s in %s", text, c.value)
			}
		}
	}
}

func TestPlaces(t *testing.T) {
	decode := func(b []byte) ([]byte, error) {
		return map[string][]byte{"\x00k": []byte(`"user-7"`), "\x00v": []byte(`{"paid":true}`)}[string(b)], nil
	}
	headers := func(yield func(name, value []byte) bool) {
		_ = yield([]byte("trace"), []byte(`{"by": "Zo\u00eb"}`)) && yield([]byte("null"), nil)
	}
	for query, want := range map[string]bool{
		"key user": true, "key paid": false, "value paid": true, `value "paid": true`: true, "value user": false,
		"exact user": false, "exact user-7": true, `exact "user-7"`: true, "exact 00 6b": true, "exact 00": false,
		"header tra": true, "header trace=Zoë": true, "header null=Zoë": false, "header user": false,
		" Zoë": true, " user": true, " paid": true, " PAID": false,
		"field paid=true": true, "field paid=false": false, "keyfield paid": false,
	} {
		place, text, _ := bytes.Cut([]byte(query), []byte(" "))
		s, err := New(string(place), []string{string(text)}, decode)
		require.NoError(t, err)
		require.Equal(t, want, s.Matches([]byte("\x00k"), []byte("\x00v"), headers), query)
		require.False(t, s.Matches(nil, nil, noHeaders), query)
		require.NoError(t, s.Doubt(), query)
	}
	for _, place := range []string{"field", "topic"} {
		_, err := New(place, []string{"="}, nil)
		require.Error(t, err)
	}
}

func TestAllTextsMustMatch(t *testing.T) {
	s, err := New("field", []string{"customer=c7", "total>100"}, nil)
	require.NoError(t, err)
	for value, want := range map[string]bool{
		`{"customer":"c7","total":101}`: true,
		`{"customer":"c7","total":100}`: false,
		`{"customer":"c8","total":101}`: false,
	} {
		require.Equal(t, want, s.Matches(nil, []byte(value), noHeaders), value)
	}
}
