package kit

import (
	"flag"
	"os"
	"runtime"
	"strconv"
	"testing"
)

// Main is the TestMain of a package that starts servers. Its tests mostly wait for
// timers, so at least four run at once unless -parallel is given. Tests that share
// a reference broker run one at a time.
func Main(m *testing.M) {
	parallel := max(4, runtime.GOMAXPROCS(0))
	if os.Getenv("STRANDLINE_REFERENCE") != "" {
		parallel = 1
	}
	// m.Run parses the command line later, which overrides this value.
	if err := flag.Set("test.parallel", strconv.Itoa(parallel)); err != nil {
		panic(err)
	}
	// A server without credentials must not ask the machine's cloud for some.
	if err := os.Setenv("AWS_EC2_METADATA_DISABLED", "true"); err != nil {
		panic(err)
	}
	// The stores of the tests need none of the machine's certificates.
	if err := os.Unsetenv("AWS_CA_BUNDLE"); err != nil {
		panic(err)
	}
	defer RemoveBinary()
	defer cleanUpLasting()
	m.Run()
}
