package main

// nightlySuites are the packages that only make test-nightly runs. The gate does not compile them.
var nightlySuites = []string{"integration/groupformat"}

// nightlyTests names the tests that only make test-nightly runs. A test of the log,
// replication, the tier or transactions may be here only if a test in the gate catches
// a planted bug of its kind.
var nightlyTests = table{
	"tiering/objstore/drivers": {"TestOnSeaweedFS", "TestOnVersity", "TestOnGarage"},
}
