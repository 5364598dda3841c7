// Package cluster tests several server processes as one cluster: forming, growing,
// failover, replication, the tier and the tools. `make test-long SUITE=cluster` runs the
// full forms.
//
// # Seeded faults
//
// The workload and checker of integration/simulation also run against real processes and
// MinIO. Seeds 1 to 40 cut and slow links with TCP proxies. Seeds 41 to 50 need root: each
// node gets a network namespace, and a file system that fails or fills up. Power losses,
// clock jumps, partial failures and the epoch of each upload are checked only in the
// simulation. The long form runs eight seeds of TestChaosWhileResizing.
//
// # Upgrades
//
// TestRollingUpgrade starts from the previous release, goes back, and upgrades again. The tests in
// upgrade_ways_test.go stop all nodes, keep an old controller, or have a lone broker.
// TestMistakesDuringAnUpgradeCanBeUndone mixes the releases under the default recovery window. For older releases,
// integration/samples has stored data.
package cluster
