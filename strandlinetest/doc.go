// Package strandlinetest runs a broker inside a Go test. It is Strandline's only supported Go API:
// every other package of this module may change in any release.
//
//	broker := strandlinetest.Start(t, "num.partitions=3")
//	client, err := kgo.NewClient(kgo.SeedBrokers(broker.Addr()))
//
// A broker has the defaults of `strandline server --dev`, with a directory as its tier and a schema registry.
// It has no web console. Each broker has its own folder and free loopback ports, so tests may run in parallel.
//
// To move even a few records to the tier at once, pass "log.roll.ms=100" and "log.local.retention.ms=1".
//
// The broker leaves the test's process alone. It takes no keys from the environment, handles no signal, and
// changes neither GOMAXPROCS nor the default logger. A broker that fails marks the test as failed, and does not
// end the process. A failed test prints the end of the broker's log.
//
// Only a library leaves a trace: Prometheus's client imports expvar, which adds /debug/vars to http.DefaultServeMux.
//
// Goroutines: those of the broker, which the test's cleanup ends. Some may remain after a broker has failed.
package strandlinetest
