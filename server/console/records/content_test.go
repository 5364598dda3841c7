package records

import (
	"net/url"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"strandline/server/console/records/scan"
)

func TestContent(t *testing.T) {
	deep := strings.Repeat("[", 5000) + strings.Repeat("]", 5000)
	for value, want := range map[string][2]string{
		"": {"empty", ""},
		`{"z":1.10,"a":[18446744073709551617]}`: {
			"JSON", "{\n  \"z\": 1.10,\n  \"a\": [\n    18446744073709551617\n  ]\n}",
		},
		"[\"\u202e<\"]": {"JSON", "[\n  \"\\u202e<\"\n]"},
		`{"a":`:         {"text", `{"a":`},
		"ü\tb\r\n\x1b":  {"text", "ü\tb\\r\n\\x1b"},
		deep:            {"text", deep},
		"\x00a":         {"hex", "00000000  00 61" + strings.Repeat(" ", 45) + "|.a|\n"},
		"\xc3":          {"hex", "00000000  c3" + strings.Repeat(" ", 48) + "|.|\n"},
	} {
		c := contentOf(scan.Field{Bytes: []byte(value), Size: len(value)})
		require.Equal(t, want, [2]string{c.Kind, c.Block()})
	}
	require.Equal(t, "null", contentOf(scan.Field{}).Kind)
	require.Equal(t, `a\n…`, contentOf(scan.Field{Bytes: []byte("a\n\xc3"), Size: 9}).Line(), "a cut within a character")
}

func TestBadLinksAreRefused(t *testing.T) {
	for bad := range strings.FieldsSeq(`partition=-2 offset=x offset=9223372036854775807 from=middle from=time
		in=topic limit=99999 found=51 after=! before=gA since=Aw`) {
		query, _ := url.ParseQuery("topic=t&" + bad)
		_, err := parseRequest(query)
		require.Error(t, err, bad)
	}
}

func TestAConditionSearchedAsTextLinksToTheSearchByField(t *testing.T) {
	link := func(text, place string) string {
		q, err := parseRequest(url.Values{"topic": {"t"}, "q": {text}, "in": {place}})
		require.NoError(t, err)
		return listView{listRequest: q}.FieldSearch()
	}
	require.Contains(t, link("customer.country=DE", ""), "in=field&q=customer.country%3DDE")
	require.Contains(t, link("id>7", "key"), "in=keyfield")
	require.Empty(t, link("smith", ""))
	require.Empty(t, link("a=b", "header"))
	require.Empty(t, link("a=b", "field"))
}
