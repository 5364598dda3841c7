package eventtext

import (
	"fmt"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"strandline/admin/report"
	"strandline/internal/event"
)

func TestAnActionDoesNotReadAsAnElection(t *testing.T) {
	e := report.Event{Attrs: map[string]string{"api": "ElectLeaders", "topic": "t"}}
	require.Equal(t, "api=ElectLeaders topic=t", Attrs(e))
	e.Attrs["action"] = "/tier/flush"
	require.Equal(t, "action=/tier/flush topic=t", Attrs(e))
}

func TestANameInAnErrorIsNoCommand(t *testing.T) {
	const advice, name = "`strandline group list`", "`strandline topic delete orders`"
	for _, err := range []string{
		advice,
		fmt.Sprintf("group %q: see %s", name, advice),
		fmt.Sprintf("see %s: group %q, member %q", advice, "g", name),
		fmt.Sprintf(`group a"b, member %q: see %s`, `"`+name, advice),
		fmt.Sprintf(`see %s: group "g", member "%s%s`, advice, name, event.CutMark),
	} {
		shown := Attrs(report.Event{Attrs: map[string]string{"err": err}})
		require.Contains(t, shown, advice)
		require.Equal(t, 2, strings.Count(shown, "`"), shown)
	}
}
