package topic

import (
	"testing"

	"github.com/stretchr/testify/require"

	"strandline/metadata/config"
)

func TestABranchGetsRoomBeforeATrim(t *testing.T) {
	require.Regexp(t, "if a disk fills, add room.*delete.*topic trim", attachModeTexts[config.AttachBranch])
}
