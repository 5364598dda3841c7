// Package loglevel holds a node's log level, which can change while the node runs. The
// levels have the names of Kafka's broker loggers. A change is not stored, so a restart
// returns to log.level.
//
// Goroutines: none. Errors: only for an unknown name.
package loglevel
