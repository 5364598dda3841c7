package cluster

import (
	"testing"

	"strandline/integration/kit"
	"strandline/internal/disk"
)

func TestMain(m *testing.M) {
	disk.UseSynctestLocks()
	kit.MainInMemory(m)
}
