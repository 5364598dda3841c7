// Package handover moves leadership between the brokers of a cluster without failing
// their clients.
//
// Owns: Run, the steps of an orderly stop; Turnstile, which holds writes back during
// them; Leadership, which tells the handlers and the readiness check what this broker
// can be sure to lead.
//
// May not touch: sockets, files, the choice of a leader.
//
// Goroutines: one watches for the loss of the quorum while Run asks the controller.
//
// Every wait has a time limit. A step that fails or runs out of time does not prevent
// the stop.
package handover
