package skips

import (
	"testing"

	"strandline/integration/kit"
)

func TestLong(t *testing.T) { kit.OnlyLong(t, "test-long") }

func TestOther(t *testing.T) { t.Skip("runs only in the long form: make test-long") }
