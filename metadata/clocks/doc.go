// Package clocks holds the rules by which the nodes of a cluster outvote a wrong wall clock. The controller keeps a
// Tally of the nodes' clocks, and answers each report with a Median. Each node keeps the last answer in a View, and
// reads the time from that. See docs/decisions/0042.
//
// The package does no I/O and reads no clock. Package metadata/node runs it.
//
// Invariants:
//
//   - K1 While all clocks are within Tolerance of each other, and in a cluster of fewer than three nodes, a node reads
//     its own clock.
//   - K2 A node never measures ages against a time later than its own clock, or more than Tolerance later than the median.
//   - K3 A node never stamps more than Tolerance before the median. After a jump of its own clock, and until its next
//     exchange, it does not stamp before that clock either.
//   - K4 A median counts no report from before the last jump that the controller has seen.
//   - K5 In a cluster of three or more nodes, nothing expires by a clock that no second node has confirmed.
package clocks
