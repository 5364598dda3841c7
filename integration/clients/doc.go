// Package clients runs unchanged Kafka clients and tools against the built binary.
// Each client produces with every codec that it has and reads what all the others
// wrote. Each also runs group members that join, leave, crash and return. The
// tools_*_test.go files assert the output of Apache Kafka's command-line tools.
//
// The table in clients_test.go says what each client can do. Go clients run in the
// test's process. The others run in the scripts in testdata, which take one JSON
// command a line. integration/tools.sh pins and installs them. The package has no
// code that runs outside tests.
package clients
