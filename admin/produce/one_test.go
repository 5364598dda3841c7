package produce

import (
	"testing"

	"github.com/stretchr/testify/require"
)

func TestArgumentsKeepKeyAndValueApart(t *testing.T) {
	for want, s := range map[string]SingleRecord{
		`'' | produce t --whole`: {Partition: -1, Value: []byte{}},
		`$'k:a\nb' | produce t --whole --partition 2 --key-separator : --header 'h=1'`: {
			Partition: 2, Key: []byte("k"), Value: []byte("a\nb"), Headers: []string{"h=1"},
		},
		`'a:|>||>>v' | produce t --whole --key-separator '|>>'`: {
			Partition: -1, Key: []byte("a:|>|"), Value: []byte("v"),
		},
		`NULL:NULL_ | produce t --whole --null-marker NULL_ --key-separator :`: {
			Partition: -1, Key: []byte("NULL"),
		},
	} {
		s.Topic = "t"
		input, args := s.EquivalentCommand()
		require.Equal(t, want, input+" | "+args)
	}
}
