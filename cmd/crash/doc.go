// Package crash gives a crash of the process an exit code of its own.
//
// The Go runtime ends a panic, a fatal error or a fatal signal with exit code 2.
// Here that code means a wrong flag or key, after which a supervisor must not restart
// the server. The runtime has one other ending: at the traceback level "crash", it
// prints all goroutines and raises SIGABRT. On Linux, this package turns that signal
// into an exit, for two reasons:
//
//   - PID 1 of a container cannot be killed by its own signal, so it would exit with 2.
//   - SIGABRT writes a core file with the whole heap, records and credentials included.
//
// Owns: the runtime's traceback setting and the handler of SIGABRT.
// Goroutines: none. Files: none. Errors: none.
package crash
