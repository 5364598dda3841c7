// Package zone finds the zone of a client, and the broker that is named to that client as
// the leader of a partition. A zone is a value of broker.rack.
//
// The package is pure. Goroutines: none.
//
// Invariants:
//
//	Z1  The named leader depends only on the image, the zone and the listener. So all
//	    brokers with one image agree, and a client's answers do not alternate.
//	Z2  The named leader is the true leader, or an active in-sync replica in the zone.
//	Z3  A partition without a live leader, or of an ordinary topic, is not steered.
package zone
