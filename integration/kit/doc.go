// Package kit starts the processes that integration tests talk to: the built
// binary, MinIO, kcat, Apache Kafka's tools; and says, once and visibly, which
// of them this machine lacks.
//
// It owns the processes that it starts: each ends with the test that asked for
// it. Everything listens on loopback, on ports that the system chose. Outside integration,
// only tests may import it.
//
// TEST_EARLIER_BUILDS=DIR keeps the builds of earlier commits as DIR/COMMIT, instead of with the tools.
package kit
