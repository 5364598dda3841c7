package kit

import (
	"os"
	"strconv"
	"strings"
	"testing"
	"time"
)

// Seed returns and logs the seed of a randomised test. The short form has a fixed one,
// so that CI repeats. The long form has a new one each time. STRANDLINE_SEED=N overrides both.
// Of a range N-M, which is for the tests with several seeds, it takes N.
func Seed(t testing.TB) uint64 {
	t.Helper()
	seed := uint64(1)
	if given := os.Getenv("STRANDLINE_SEED"); given != "" {
		first, _, _ := strings.Cut(given, "-")
		var err error
		seed, err = strconv.ParseUint(first, 10, 64)
		if err != nil {
			t.Fatalf("STRANDLINE_SEED is %q: write a number, or a range such as 1-500", given)
		}
	} else if Long() {
		seed = uint64(time.Now().UnixNano())
	}
	t.Logf("seed %d (STRANDLINE_SEED)", seed)
	return seed
}
