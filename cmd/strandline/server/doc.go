// Package server is `strandline server`. It passes the flags to server/serve and turns that
// package's errors into exit codes. It also makes and removes the temporary folder of --dev.
package server
