package chaos

import (
	"bytes"
	"encoding/json"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"strconv"
	"strings"
	"testing"

	"strandline/integration/kit/history"
)

// Seeds returns the seeds 1 to count, or those that STRANDLINE_SEED names as N or N-M.
func Seeds(t testing.TB, count uint64) (seeds []uint64) {
	t.Helper()
	first, last := uint64(1), count
	if given := os.Getenv("STRANDLINE_SEED"); given != "" {
		from, to, isRange := strings.Cut(given, "-")
		if !isRange {
			to = from
		}
		var fromErr, toErr error
		first, fromErr = strconv.ParseUint(from, 10, 63)
		last, toErr = strconv.ParseUint(to, 10, 63)
		if errors.Join(fromErr, toErr) != nil || last < first {
			t.Fatalf("STRANDLINE_SEED is %q: write a number, or a range such as 1-500", given)
		}
	}
	for seed := first; seed <= last; seed++ {
		seeds = append(seeds, seed)
	}
	return seeds
}

// Save writes a history to history.jsonl in dir, one event a line.
func Save(dir string, events []history.Event) error {
	var lines bytes.Buffer
	encoder := json.NewEncoder(&lines)
	for _, e := range events {
		if err := encoder.Encode(e); err != nil {
			return err
		}
	}
	return os.WriteFile(filepath.Join(dir, "history.jsonl"), lines.Bytes(), 0o644)
}

// Fail fails a test of a package under integration/. It names the violations, the
// folder with the evidence, and the command that runs the seed again.
func Fail(t testing.TB, seed uint64, dir string, violations []history.Violation) {
	t.Helper()
	var text strings.Builder
	for _, v := range violations {
		fmt.Fprintf(&text, "seed %d: %v\n", seed, v)
	}
	test, _, _ := strings.Cut(t.Name(), "/")
	pkg, _ := os.Getwd()
	t.Errorf(
		"\n%shistory and node logs: %s\nto run it again: STRANDLINE_SEED=%d go test ./integration/%s -run '^%s$' -count=10",
		&text, dir, seed, filepath.Base(pkg), test)
}
