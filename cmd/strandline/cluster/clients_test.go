package cluster

import (
	"strings"
	"testing"
	"unicode/utf8"

	"github.com/stretchr/testify/require"
)

func TestALongClientIDKeepsItsEnds(t *testing.T) {
	short := shortClientID("shop-" + strings.Repeat("ü", 200) + "-StreamThread-7")
	require.Regexp(t, `^shop-ü+…ü+-StreamThread-7$`, short)
	require.Equal(t, clientIDRunesMax, utf8.RuneCountInString(short))
	fits := strings.Repeat("ü", clientIDRunesMax)
	require.Equal(t, fits, shortClientID(fits))
}
