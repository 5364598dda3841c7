// Package smoke takes the real binary once through its main capabilities, for make test:
// produce, a transaction, a group, the tier, a kill and a restart, and one failover. The
// suites of make test-rest test each in depth.
//
// These tests need only Go. They wait for results and bound no step by less than a minute,
// so that they pass on a machine that stalls.
package smoke
