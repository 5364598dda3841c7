package cluster

import (
	"testing"

	"strandline/integration/kit"
	"strandline/metadata/disk"
)

func TestMain(m *testing.M) {
	disk.DurableLocksForTesting()
	kit.Main(m)
}
