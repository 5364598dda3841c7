package main

import (
	"testing"

	"github.com/stretchr/testify/require"

	"strandline/admin/usage/usagetest"
)

func TestARepeatedFlagAddsUpOrIsRefused(t *testing.T) {
	require.Equal(t, []string{"interval", "metrics", "output", "timeout"}, usagetest.RepeatEveryFlag(t, newRootCommand()))
}
