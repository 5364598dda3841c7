// Package placement chooses the brokers of a partition's replicas. The controller uses
// it for new partitions, and the command line to change a replication factor.
//
// A broker at its limit of replicas gets none (see Capacity). The best broker has, in this order:
//
//  1. the fewest other replicas of the partition in its rack. Brokers without a rack
//     count as one rack.
//  2. a running process.
//  3. the fewest replicas of the topic.
//  4. the fewest replicas of all topics.
//
// Preferred leaders are evened out in the same way: in the topic first, then in the cluster.
// Ties are broken at random, so that a broker does not always have the same followers.
//
// Rebalance and Drain plan the moves of existing replicas, by the same order.
//
// The package does no I/O and reads no clock. The same input and seed give the same plan.
package placement
