// Package crash makes a crash of the process distinguishable from a configuration error.
//
// The Go runtime ends a panic, a fatal error or a fatal signal with exit code 2.
// Here that code means a wrong flag or key, after which a supervisor must not restart
// the program. The runtime has one other ending: at the traceback level "crash", it
// prints all goroutines and raises SIGABRT. The kernel does not deliver that signal to
// PID 1 of a container, which therefore still exits with 2.
//
// The process exits only once it has printed all goroutines, which take about 2.4 KB for each connection.
//
// Owns: the runtime's traceback setting and the limit on core files.
// Goroutines: none. Files: none. Errors: none.
package crash
