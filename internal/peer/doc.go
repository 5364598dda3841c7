// Package peer connects the nodes of a cluster. It carries calls and raw streams
// over the listeners that also speak Kafka's protocol.
//
// Owns: the greeting, the frames of calls, and the pools of outgoing connections.
// May not touch: the image, files, or the meaning of a call.
//
// # Format
//
//	connection: [TLS] 0xF5 | [login frames] | greeting frame | the stream
//	frame:      length u32 BE | JSON
//
// A Kafka request starts with a positive length, so its first byte is never 0xF5.
// The greeting names the kind of stream and the node at each end. A stream of calls
// alternates request and reply frames. Readers ignore unknown fields, so a release
// may add fields but never renames one.
//
// # Security
//
// Each login or greeting frame is answered by one frame. A listener's Guard decides before
// the answer to the greeting, so a refused caller learns no cluster id and reaches no
// handler. A refusal is answered, never silent, since a close counts as evidence that a
// process has ended. Guard and Credentials are the ports for TLS, SASL and the audit log.
//
// # Goroutines
//
// One per split listener and outgoing call connection, two per incoming one.
// Two per dial of a call connection, and one per late reply. One per controller that is offered
// connections. Close ends them all.
//
// # Errors
//
// *DialError where nothing was sent, with a *HandshakeError if authentication failed.
// *RemoteError from a handler. After any other error the call may have been carried out.
package peer
