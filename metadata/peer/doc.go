// Package peer connects the nodes of a cluster. It carries calls and raw streams
// over the listeners that also speak Kafka's protocol.
//
// Owns: the greeting, the frames of calls, and the pools of outgoing connections.
// May not touch: the image, files, or the meaning of a call.
//
// # Format
//
//	connection: 0xF5 | greeting frame, answered by a greeting frame | the stream
//	frame:      length u32 BE | JSON
//
// A Kafka request starts with a positive length, so its first byte is never 0xF5.
// The greeting names the kind of stream and the node at each end. A stream of calls
// alternates request and reply frames. Readers ignore unknown fields, so a release
// may add fields but never renames one.
//
// # Goroutines
//
// One per split listener and outgoing call connection, two per incoming one.
// Close ends them all.
//
// # Errors
//
// *DialError where nothing was sent; *RemoteError from a handler. After any other
// error the call may have been carried out.
package peer
