package crashes

import (
	"testing"

	"strandline/integration/kit"
)

func TestMain(m *testing.M) { kit.MainInMemory(m) }
