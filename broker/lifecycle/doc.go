// Package lifecycle keeps a broker registered with the controller: it registers
// an incarnation, sends heartbeats, learns when it is unfenced, and asks to be
// shut down. At a stop, it hands its partitions over without failing their clients.
//
// Owns: stateMachine, the pure rules that choose the next request and interpret
// responses, the lease, and Lifecycle, which sends the requests. HandOver runs the steps
// of an orderly stop. A step that fails or runs out of time does not prevent the stop.
// Leadership says what this broker is sure to lead.
// A lapse of the lease is logged and counted.
//
// May not touch: sockets, files, the choice of a leader.
//
// # Goroutines
//
// One sends. In a cluster, another starts one for each question to witnesses, and one pings the other brokers.
// Close ends them. One watches for the loss of the quorum while HandOver asks the controller.
//
// # Invariants
//
//   - F1 At most one request is under way; a registration that may have happened
//     is repeated with the same incarnation.
//   - F2 The broker epoch never changes once it is known. A heartbeat refused for
//     a stale epoch means that another process has replaced this one; Failed
//     reports it.
//   - F3 The broker is unfenced only by an answer to a heartbeat that said that
//     the image of its registration was applied.
//   - F4 Leads is false once the session may have expired, counted from the sending
//     of the last answered heartbeat. It stays true for a partition while witnesses
//     show that no other replica has taken over. A witness's answer counts from its question.
//   - F5 The lease ends before a heartbeat reports a hung disk. It is renewed only once
//     the image shows that the broker has given up its partitions, or the disk is back.
//   - F6 If the broker registers config.SilenceFeature, its lease also ends within
//     config.SilenceTimeout of its last contact with the controller. That holds under
//     every controller, so a new one need not know what the last one granted.
//
// Errors: ErrNodeIDTaken, ErrNotRegistered, and request.ErrPolicyViolation for a refused configuration.
package lifecycle
