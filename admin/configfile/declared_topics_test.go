package configfile

import (
	"fmt"
	"testing"

	"github.com/stretchr/testify/require"
)

func TestDeclaredTopics(t *testing.T) {
	for _, c := range []struct {
		list, separator, want string
		warnings              int
	}{
		{want: "[]"},
		{list: "a:1:3,b:2:1:compact", want: "[{a 1 map[]} {b 2 map[cleanup.policy:compact]}]"},
		{list: "\"a:1:1:, \n b:2:1,\"", want: "[{a 1 map[]} {b 2 map[]}]"},
		{list: "a:1:1:compact,delete,b:2:1", want: "[{a 1 map[cleanup.policy:compact,delete]} {b 2 map[]}]"},
		{list: "a:1:1;b:2:1", separator: ";", want: "[{a 1 map[]} {b 2 map[]}]"},
		{list: "delete,a:1,a:x:1,a:0:1,a:1:x,a:1:1:b:c,a:4294967297:1,b:2:1", want: "[{b 2 map[]}]", warnings: 7},
	} {
		src := Sources{
			Dev:     &laptop,
			Environ: []string{TopicsVariable + "=" + c.list, separatorVariable + "=" + c.separator},
		}
		require.Equal(t, c.want, fmt.Sprint(src.DeclaredTopics()))
		_, warnings, _, err := Parse(src)
		require.NoError(t, err)
		require.Len(t, warnings, c.warnings, c.list)
	}
}

func TestOnlyDevDeclaresTopics(t *testing.T) {
	src := Sources{Environ: []string{TopicsVariable + "=a:1:1"}}
	require.Empty(t, src.DeclaredTopics())
	_, warnings, _, err := Parse(src)
	require.NoError(t, err)
	require.Contains(t, warnings[0].Text, "no effect: "+TopicsVariable)
}
