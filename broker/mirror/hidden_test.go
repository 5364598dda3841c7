package mirror

import (
	"strings"
	"testing"

	"github.com/stretchr/testify/require"
)

func TestWithoutDescribeEachSelectedGroupMustBeListed(t *testing.T) {
	listed := []string{"billing", "app-1"}
	for pattern, refused := range map[string]bool{
		"":                         true,
		"audit":                    true,
		"billing|audit":            true,
		"shop-.*":                  true,
		`billing\|x`:               true,
		"billing":                  false,
		"billing|app-.*":           false,
		"^$":                       false,
		"app-(1|2)":                true,
		"^(billing|audit)$":        true,
		"(?:billing)|audit":        true,
		"billing|audit-[0-9]+":     true,
		"(billing|app-(1|.))":      false,
		"^(?i:BILLING|app-[|)1])$": false,
		`(?P<g>billing|\Qapp-1\E)`: false,
	} {
		s, err := NewSelection("", "", pattern)
		require.NoError(t, err)
		require.Equal(t, refused, len(RightMissing.Obstacles(s, listed)) > 0, pattern)
		require.Equal(t, refused, len(RightUnknown.Obstacles(s, listed)) > 0, pattern)
		require.Empty(t, RightGranted.Obstacles(s, listed))
	}
}

func TestAlternativesAreBounded(t *testing.T) {
	require.Len(t, alternatives(strings.Repeat("(a|b)", 13)), maxAlternatives)
}
