package user

import (
	"testing"

	"github.com/stretchr/testify/require"

	"strandline/metadata/access"
)

func TestTheCommandChangesItsOwnMechanismLast(t *testing.T) {
	require.Equal(t, []access.Mechanism{access.SCRAMSHA512, access.SCRAMSHA256}, mechanismsInOrder("SCRAM-SHA-256"))
	require.Equal(t, []access.Mechanism{access.SCRAMSHA256, access.SCRAMSHA512}, mechanismsInOrder("SCRAM-SHA-512"))
	require.Equal(t, access.Mechanisms(), mechanismsInOrder(""))
}
