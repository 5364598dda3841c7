// Package server is `strandline server`. It passes the flags to server/serve and turns that
// package's errors into exit codes.
package server
