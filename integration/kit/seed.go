package kit

import (
	"os"
	"strconv"
	"testing"
	"time"
)

// Seed returns and logs the seed of a randomised test. The short form has a fixed one,
// so that CI repeats. The long form has a new one each time. STRANDLINE_SEED=N overrides both.
func Seed(t testing.TB) uint64 {
	t.Helper()
	seed := uint64(1)
	if given, err := strconv.ParseUint(os.Getenv("STRANDLINE_SEED"), 10, 64); err == nil {
		seed = given
	} else if Long() {
		seed = uint64(time.Now().UnixNano())
	}
	t.Logf("seed %d (STRANDLINE_SEED)", seed)
	return seed
}
