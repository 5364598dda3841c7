package records

import (
	"os/exec"
	"strconv"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"strandline/admin/search"
)

func TestJQAgreesWithAFieldSearch(t *testing.T) {
	if _, err := exec.LookPath("jq"); err != nil {
		t.Skip("jq is not installed")
	}
	const document = `{"id":7,"zip":"7","paid":true,"note":null,"lines":[{"sku":"tea"},{"sku":"cup"}],"grid":[[1],[2,3]],"map":{"5":"x"}}`
	for text, want := range map[string]bool{
		"id=7":             true,
		`id="7"`:           false,
		`id!="7"`:          true,
		"id!=7.0":          false,
		`zip="7"`:          true,
		"zip>6":            true,
		"id<inf":           false,
		"paid>a":           false,
		"paid=true":        true,
		"note=null":        true,
		"missing=null":     false,
		"missing!=1":       false,
		"lines~tea":        false,
		"lines.sku~up":     true,
		"lines[0].sku=tea": true,
		"lines[1].sku=tea": false,
		"lines[2]!=1":      false,
		"grid[1][0]=2":     true,
		"grid[0]=2":        false,
		"map[5]=x":         true,
	} {
		c, err := search.ParseCondition(text)
		require.NoError(t, err)
		require.Equal(t, want, c.Matches([]byte(document)), text)
		jq := exec.CommandContext(t.Context(), "jq", "--arg", "text", c.Operand, jqFieldCondition(".value", c))
		// decoded, and plain
		jq.Stdin = strings.NewReader(`{"value":` + document + `} {"value":` + strconv.Quote(document) + `}`)
		out, err := jq.CombinedOutput()
		require.NoError(t, err, "%s: %s", text, out)
		require.Equal(t, strings.Repeat(strconv.FormatBool(want)+"\n", 2), string(out), text)
	}
}
